"""A KDC of MIT Kerberos, and GSSAPI step by step without Martlet's code."""

import contextlib
import os
import shutil
import signal
import subprocess
from pathlib import Path
from unittest import mock

import gssapi
import pytest

from testkit import sasl
from testkit.clocks import shifted_clock
from testkit.programs import Program
from testkit.reserved_ports import reserve_port

REALM = "SHOP.TEST"
SERVICE = f"kafka/localhost@{REALM}"
LOGIN_MODULE = "com.sun.security.auth.module.Krb5LoginModule"
JAAS_KEY = "listener.name.sasl_plaintext.gssapi.sasl.jaas.config"
# The choice of no security layer (RFC 4752).
NO_LAYER = b"\x01\x00\x00\x00"

CONFIGURATION = """\
[libdefaults]
    default_realm = {realm}
    default_ccache_name = FILE:{directory}/default.cache
    dns_lookup_kdc = false
    dns_canonicalize_hostname = false
    qualify_shortname = ""
    udp_preference_limit = 1
[kdcdefaults]
    kdc_listen = 127.0.0.1:{port}
    kdc_tcp_listen = 127.0.0.1:{port}
[realms]
    {realm} = {{
        kdc = 127.0.0.1:{port}
        database_name = {directory}/principals
        key_stash_file = {directory}/stash
        max_renewable_life = 7d
    }}
[logging]
    kdc = FILE:{directory}/kdc.log
"""


def find_program(name):
    path = shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin")
    if not path:
        pytest.skip(f"there is no {name}")
    return path


class KDC:
    """While it runs, this process and its children use its realm. `clock`, such as `+10m`, makes its time wrong."""

    def __init__(self, directory, clock=None):
        self.directory = Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.clock = clock
        self.port = reserve_port()
        self.configuration = self.directory / "krb5.conf"
        self.configuration.write_text(CONFIGURATION.format(realm=REALM, directory=self.directory, port=self.port))
        self.stack = contextlib.ExitStack()
        self.process = None

    def __enter__(self):
        variables = {
            "KRB5_CONFIG": str(self.configuration),
            "KRB5_KDC_PROFILE": str(self.configuration),
            "JAVA_TOOL_OPTIONS": f"-Djava.security.krb5.conf={self.configuration}",
        }
        with contextlib.ExitStack() as stack:
            stack.enter_context(mock.patch.dict(os.environ, variables))
            os.environ.pop("KRB5CCNAME", None)
            self.run("kdb5_util", "create", "-s", "-P", "master")
            server = Program(find_program("krb5kdc"), "-n", env=os.environ | self.clock_variables())
            stack.enter_context(server)
            self.process = server.process
            server.wait_for_port(self.port)
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *_):
        self.stack.close()

    def clock_variables(self):
        return shifted_clock(self.clock) if self.clock else {}

    @staticmethod
    def run(program, *arguments):
        done = subprocess.run([find_program(program), *map(str, arguments)], capture_output=True, text=True, timeout=60)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def add(self, principal, *options, keytab=None):
        """Creates a principal, and returns a keytab with its keys. `options` are those of kadmin's addprinc."""
        self.run("kadmin.local", "addprinc", "-randkey", "+requires_preauth", *options, principal)
        keytab = keytab or self.directory / f"{principal.replace('/', '_')}.keytab"
        self.run("kadmin.local", "ktadd", "-k", keytab, "-norandkey", principal)
        return keytab

    def change_key(self, principal, keytab):
        """Gives the principal a new key, and adds that to the keytab."""
        self.run("kadmin.local", "ktadd", "-k", keytab, principal)

    def kinit(self, principal, keytab, *options):
        """Returns a ticket cache of the principal."""
        cache = self.directory / f"{principal.replace('/', '_')}.cache"
        self.run("kinit", "-k", "-t", keytab, "-c", cache, *options, principal)
        return cache

    def log_text(self):
        return (self.directory / "kdc.log").read_text()

    @contextlib.contextmanager
    def paused(self):
        """The KDC takes connections, and responds to nothing."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)


def keytab_entry(principal, keytab):
    return f'{LOGIN_MODULE} required useKeyTab=true storeKey=true keyTab="{keytab}" principal="{principal}";'


def cache_entry(cache):
    return f'{LOGIN_MODULE} required useTicketCache=true ticketCache="{cache}";'


def broker_settings(keytab, port, principal=SERVICE, host="localhost"):
    """A broker whose only listener has GSSAPI, which is the default mechanism for clients and between brokers."""
    return {
        "listeners": f"SASL_PLAINTEXT://{host}:{port}",
        "security.inter.broker.protocol": "SASL_PLAINTEXT",
        "sasl.kerberos.service.name": "kafka",
        JAAS_KEY: keytab_entry(principal, keytab),
    }


def kerberize_kafka(kafka, keytab):
    """Prepares an Apache Kafka on localhost for `broker_settings`. The listener of its controller stays open."""
    kafka.host = "localhost"
    kafka.port, kafka.controller_port = reserve_port(), reserve_port()
    listener = f"SASL_PLAINTEXT://{kafka.address}"
    kafka.settings |= broker_settings(keytab, kafka.port) | {
        "listeners": f"{listener},CONTROLLER://127.0.0.1:{kafka.controller_port}",
        "advertised.listeners": listener,
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
    }
    kafka.write_configuration()
    return kafka


def client_file(path, entry, **more):
    """Writes the settings of a Java client or a command. In the names of `more`, `_` stands for a dot."""
    settings = {"security.protocol": "SASL_PLAINTEXT", "sasl.kerberos.service.name": "kafka", "sasl.jaas.config": entry}
    settings |= {key.replace("_", "."): value for key, value in more.items()}
    path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    return path


def kcat(address, cache, *arguments, **options):
    """Runs kcat with a ticket cache, which it is told not to renew."""
    settings = ["security.protocol=SASL_PLAINTEXT", "sasl.kerberos.min.time.before.relogin=0"]
    return subprocess.run(
        ["kcat", "-b", address, *(f"-X{each}" for each in settings), *arguments],
        env=os.environ | {"KRB5CCNAME": f"FILE:{cache}"},
        capture_output=True,
        text=True,
        timeout=90,
        **options,
    )


def initiator(cache, service=SERVICE, mutual=False, mechanism=gssapi.MechType.kerberos):
    """A client's security context, which has not made its first token yet."""
    flags = [gssapi.RequirementFlag.integrity, gssapi.RequirementFlag.out_of_sequence_detection]
    if mutual:
        flags.append(gssapi.RequirementFlag.mutual_authentication)
    return gssapi.SecurityContext(
        name=gssapi.Name(service, gssapi.NameType.kerberos_principal),
        creds=gssapi.Credentials(usage="initiate", store={"ccache": f"FILE:{cache}"}),
        mech=mechanism,
        flags=flags,
        usage="initiate",
    )


class Peer(sasl.Peer):
    """Logs in by GSSAPI, whose messages are bytes."""

    def exchange(self, message):
        if self.bare:
            self.socket.sendall(len(message).to_bytes(4, "big") + message)
            return self.read_frame()
        response = self.call("SaslAuthenticate", 2, authBytes=message)
        if response["errorCode"]:
            raise sasl.Refused(response["errorCode"], response["errorMessage"])
        self.lifetime = response["sessionLifetimeMs"]
        return response["authBytes"]

    def present_ticket(self, context):
        """Takes all steps but the last, and returns the server's offer."""
        response = self.handshake("GSSAPI").exchange(context.step())
        if not context.complete:
            context.step(response)
            response = self.exchange(b"")
        return context.unwrap(response).message

    def log_in(self, context, choice=NO_LAYER, encrypts=False):
        self.present_ticket(context)
        assert self.exchange(context.wrap(choice, encrypts).message) == b""
        return self
