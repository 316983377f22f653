"""Keys, certificates and revocation lists, made by other code than Martlet's."""

import ipaddress
import ssl
import uuid
from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, pkcs12


def in_days(days):
    return datetime.now(UTC) + timedelta(days)


def encryption(password):
    return serialization.BestAvailableEncryption(password.encode()) if password else serialization.NoEncryption()


class Identity:
    """A key with its certificate, by default that of a root.

    `file` has the key and the chain, `chain_file` only the chain.
    """

    def __init__(self, directory, name="CN=root", issuer=None, host=None, days=365, key=None):
        """Without a host it is an authority."""
        self.directory, self.key = directory, key or ec.generate_private_key(ec.SECP256R1())
        subject = x509.Name.from_rfc4514_string(name)
        draft = x509.CertificateBuilder(
            issuer.certificate.subject if issuer else subject,
            subject,
            self.key.public_key(),
            x509.random_serial_number(),
            in_days(-10),
            in_days(days),
        ).add_extension(x509.BasicConstraints(host is None, None), True)
        if host:
            names = [x509.DNSName(host), x509.IPAddress(ipaddress.ip_address("127.0.0.1"))]
            draft = draft.add_extension(x509.SubjectAlternativeName(names), False)
        self.certificate = draft.sign((issuer or self).key, hashes.SHA256())
        self.chain = [self.certificate, *(issuer.chain if issuer else [])]
        self.chain_pem = b"".join(each.public_bytes(Encoding.PEM) for each in self.chain)
        self.file, self.chain_file = self.write(self.key_pem() + self.chain_pem), self.write(self.chain_pem)

    def issue(self, name, host="localhost", **options):
        return Identity(self.directory, name, self, host, **options)

    def write(self, content):
        path = self.directory / uuid.uuid4().hex
        path.write_bytes(content)
        return path

    def key_pem(self, password=None, form=serialization.PrivateFormat.PKCS8):
        return self.key.private_bytes(Encoding.PEM, form, encryption(password))

    def pkcs12(self, password):
        return self.write(
            pkcs12.serialize_key_and_certificates(
                b"own", self.key, self.certificate, self.chain[1:], encryption(password)
            )
        )

    def revocation_list(self, *revoked):
        draft = x509.CertificateRevocationListBuilder(self.certificate.subject, in_days(-1), in_days(1))
        for each in revoked:
            draft = draft.add_revoked_certificate(
                x509.RevokedCertificateBuilder(each.certificate.serial_number, in_days(-1)).build()
            )
        return draft.sign(self.key, hashes.SHA256()).public_bytes(Encoding.PEM)

    def client(self, identity=None, version=ssl.TLSVersion.TLSv1_3):
        """The context of a client that trusts this authority."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.chain_file)
        context.maximum_version = version
        if identity:
            context.load_cert_chain(identity.file)
        return context

    def broker_settings(self):
        """Gives TLS to the one listener of a broker of `brokers`, whose name is PLAINTEXT."""
        return {
            "listener.security.protocol.map": "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "PLAINTEXT",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self.issue("CN=broker").file,
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.chain_file,
        }
