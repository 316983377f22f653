"""SASL step by step, and an OAuth provider, both without Martlet's code."""

import base64
import contextlib
import hashlib
import hmac
import http.server
import json
import os
import struct
import threading
import time

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa, utils

from testkit.raw import Raw

SHA256, SHA512 = "SCRAM-SHA-256", "SCRAM-SHA-512"
MECHANISMS = ["PLAIN", SHA256, SHA512, "OAUTHBEARER"]
HASHES = {SHA256: "sha256", SHA512: "sha512"}
PASSWORD = "open-sesame"
# Longer than the random ids of clusters and topics, which may have the same three letters.
ANY_TOKEN = r"eyJ[\w-]{22}"


def text(content):
    return base64.b64encode(content).decode()


def url_text(content):
    return base64.urlsafe_b64encode(content).decode().rstrip("=")


def scram_keys(mechanism, password, salt, iterations):
    """The client's key, the stored key and the server's key."""
    name = HASHES[mechanism]
    salted = hashlib.pbkdf2_hmac(name, password.encode(), salt, iterations)
    client = hmac.digest(salted, b"Client Key", name)
    return client, hashlib.new(name, client).digest(), hmac.digest(salted, b"Server Key", name)


def initial_credentials(*users, iterations=4096, password_of=lambda user: PASSWORD):
    def entry(user, mechanism):
        salt = os.urandom(20)
        _, stored, server = scram_keys(mechanism, password_of(user), salt, iterations)
        return f"{user}={mechanism}${iterations}:{text(salt)}${text(stored)}:{text(server)}"

    return ",".join(entry(user, mechanism) for user in users for mechanism in HASHES)


def jaas(module, **options):
    pairs = " ".join(f'{name}="{value}"' for name, value in options.items())
    return f"org.apache.kafka.common.security.{module.lower()}.{module}LoginModule required {pairs};"


class Refused(Exception):
    """With the error code and the message."""


class Peer(Raw):
    """Logs in. With `bare`, by version 0 of the handshake."""

    def __init__(self, broker, bare=False):
        super().__init__(broker)
        self.bare, self.lifetime = bare, None

    def is_served(self):
        try:
            return bool(self.call("Metadata", 1)["brokers"])
        except ConnectionError:
            return False

    def is_closed(self):
        """Waits for the end of the connection, or for a response."""
        try:
            return not self.exactly(1)
        except ConnectionError:
            return True

    def handshake(self, mechanism):
        response = self.call("SaslHandshake", 0 if self.bare else 1, mechanism=mechanism)
        if response["errorCode"]:
            raise Refused(response["errorCode"], response["mechanisms"])
        return self

    def say(self, message):
        if self.bare:
            self.socket.sendall(struct.pack(">i", len(message.encode())) + message.encode())
            return self.read_frame().decode()
        response = self.call("SaslAuthenticate", 2, authBytes=message)
        if response["errorCode"]:
            raise Refused(response["errorCode"], response["errorMessage"])
        self.lifetime = response["sessionLifetimeMs"]
        return response["authBytes"].decode()

    def plain(self, user, password=PASSWORD):
        self.handshake("PLAIN").say(f"\0{user}\0{password}")
        return self

    def bearer(self, token):
        if self.handshake("OAUTHBEARER").say(f"n,,\1auth=Bearer {token}\1\1"):
            self.say("\1")
        return self

    def challenge(self, user, mechanism=SHA256, extension=""):
        """The first step of SCRAM; the salt and the iterations."""
        first = f"n={user},r=nonce{extension}"
        challenge = self.handshake(mechanism).say("n,," + first)
        self.transcript = f"{first},{challenge}"
        self.nonce, salt, iterations = (field[2:] for field in challenge.split(","))
        return base64.b64decode(salt), int(iterations)

    def scram(self, user, password=PASSWORD, mechanism=SHA256, extension="", final="c=biws,r={}"):
        client, stored, server = scram_keys(mechanism, password, *self.challenge(user, mechanism, extension))
        final = final.format(self.nonce)
        transcript = f"{self.transcript},{final}".encode()
        proof = bytes(a ^ b for a, b in zip(client, hmac.digest(stored, transcript, HASHES[mechanism])))
        self.final = f"{final},p={text(proof)}"
        assert self.say(self.final) == "v=" + text(hmac.digest(server, transcript, HASHES[mechanism]))
        return self

    def delegated(self, token):
        return self.scram(token["tokenId"], text(token["hmac"]), extension=",tokenauth=true")

    def alter_user(self, user, password=PASSWORD):
        """Sets the credential for SHA-256, or deletes it without a password; the error code."""
        row = {"name": user, "mechanism": 1, "iterations": 4096, "salt": os.urandom(20)}
        row["saltedPassword"] = password and hashlib.pbkdf2_hmac("sha256", password.encode(), row["salt"], 4096)
        return self.call("AlterUserScramCredentials", 0, **{"upsertions" if password else "deletions": [row]})[
            "results"
        ][0]["errorCode"]


class Key:
    def __init__(self, algorithm, name=None):
        self.algorithm, self.name = algorithm, name or algorithm
        self.hash = getattr(hashes, "SHA" + algorithm[2:], hashes.SHA512)()
        if algorithm == "EdDSA":
            self.key = ed25519.Ed25519PrivateKey.generate()
            public = {"kty": "OKP", "crv": "Ed25519", "x": url_text(self.key.public_key().public_bytes_raw())}
        elif algorithm.startswith("ES"):
            self.key = ec.generate_private_key(
                {"ES256": ec.SECP256R1, "ES384": ec.SECP384R1, "ES512": ec.SECP521R1}[algorithm]()
            )
            point = self.key.public_key().public_numbers()
            public = {
                "kty": "EC",
                "crv": f"P-{self.key.key_size}",
                "x": url_text(self.bytes(point.x)),
                "y": url_text(self.bytes(point.y)),
            }
        else:
            self.key = rsa.generate_private_key(65537, 2048)
            public = {"kty": "RSA", "e": "AQAB", "n": url_text(self.bytes(self.key.public_key().public_numbers().n))}
        self.public = public | {"kid": self.name}

    def bytes(self, number):
        return number.to_bytes((self.key.key_size + 7) // 8, "big")

    def sign(self, content):
        if self.algorithm == "EdDSA":
            return self.key.sign(content)
        if self.algorithm.startswith("ES"):
            return b"".join(map(self.bytes, utils.decode_dss_signature(self.key.sign(content, ec.ECDSA(self.hash)))))
        pss = padding.PSS(padding.MGF1(self.hash), self.hash.digest_size)
        return self.key.sign(content, pss if self.algorithm.startswith("PS") else padding.PKCS1v15(), self.hash)

    def token(self, header=None, **claims):
        """A valid token, but for what is given; None leaves a claim out."""
        now = int(time.time())
        claims = {"sub": "alice", "iss": "provider", "aud": "martlet", "iat": now, "exp": now + 3600} | claims
        parts = [
            {"alg": self.algorithm, "kid": self.name} | (header or {}),
            {k: v for k, v in claims.items() if v is not None},
        ]
        signed = ".".join(url_text(json.dumps(part).encode()) for part in parts)
        return f"{signed}.{url_text(self.sign(signed.encode()))}"


class Provider(http.server.HTTPServer):
    """Serves its keys; with None it is out of order. `redirects` maps paths to locations."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.server.authorizations.append(self.headers["Authorization"])
            if location := self.server.redirects.get(self.path):
                self.send_response(301)
                self.send_header("Location", location)
                return self.end_headers()
            keys = self.server.keys
            self.send_response(503 if keys is None else 200)
            self.end_headers()
            self.wfile.write(json.dumps({"keys": [key.public for key in keys or []]}).encode())

        def log_message(self, *_):
            pass

    def __init__(self, keys, tls=None):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.keys, self.redirects, self.authorizations = keys, {}, []
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"http{'s' if tls else ''}://127.0.0.1:{self.server_port}/keys"
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


@contextlib.contextmanager
def token_endpoint(key):
    """The URL at which the client `app`, with the secret `right` and the scope `a b`, gets tokens of admin."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            asked = self.headers["Authorization"], self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(
                200 if asked == ("Basic " + text(b"app:right"), b"grant_type=client_credentials&scope=a%20b") else 401
            )
            self.end_headers()
            self.wfile.write(json.dumps({"access_token": key.token(sub="admin"), "expires_in": 3600}).encode())

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
