"""Brokers that serve the console, and a browser tab on it.

Playwright is imported late: only `make nightly` installs it.
"""

import contextlib
import copy
import json
import re
import shlex
import subprocess
from urllib.parse import quote, urlencode

from testkit import clusters, sasl
from testkit.certificates import Identity
from testkit.paths import BINARY, ROOT
from testkit.programs import Program, need_program
from testkit.reserved_ports import reserve_port
from testkit.secured import AUTHORIZER, Secured, output, password_of, trusting
from testkit.waiting import wait_until

PATIENCE_MS = 60_000
SETTINGS = {
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "group.initial.rebalance.delay.ms": 0,
    "log.retention.ms": -1,
}


def expect(subject):
    from playwright import sync_api

    sync_api.expect.set_options(timeout=PATIENCE_MS)
    return sync_api.expect(subject)


class Site:
    """Running brokers. With the `key` of an identity provider they are secured."""

    def __init__(self, members, key=None):
        self.brokers, self.key, first = members, key, members[0]
        self.client = first.client("SASL_SSL" if key else "PLAINTEXT")
        wait_until(lambda: "martlet http on" in first.log_text())
        port = re.search(r"martlet http on .*:(\d+)", first.log_text())[1]
        self.url = f"{'https' if key else 'http'}://127.0.0.1:{port}"

    def call(self, *arguments, **options):
        return self.brokers[0].call(*arguments, client=self.client, **options)

    def shell(self, command, stdin=""):
        """Runs a command as the console shows it, with the administrator's login."""
        login = f"--command-config {self.brokers[0].file(self.client)}" if self.key else ""
        script = f'martlet() {{ {shlex.quote(str(BINARY))} "$@" {login}; }}; {command}'
        output(subprocess.run(["bash", "-c", script], input=stdin, text=True, capture_output=True, timeout=120))

    def create(self, topic, records=(), partitions=1):
        self.call("topic", "create", topic, "--partitions", str(partitions))
        if records:
            self.produce(topic, records)

    def produce(self, topic, records):
        self.call("produce", topic, "--json", stdin="".join(json.dumps(record) + "\n" for record in records))

    def contents(self, topic):
        """The keys, values and headers."""
        lines = self.call("consume", topic, "--from", "beginning", "--until-end", "--json").split("\n")[:-1]
        return [
            {name: part for name, part in json.loads(line).items() if re.match("key|value|headers", name)}
            for line in lines
        ]

    def register(self, subject, *fields):
        file = self.brokers[0].directory / "order.avsc"
        file.write_text(json.dumps({"type": "record", "name": "Order", "fields": fields}))
        self.call("schema", "register", subject, file)


def listeners(scheme=""):
    return {f"martlet.{service}.listeners": f"{scheme}127.0.0.1:{reserve_port()}" for service in ("http", "registry")}


@contextlib.contextmanager
def open_broker(directory, settings=None):
    with Secured(directory, SETTINGS | listeners() | (settings or {}), ["PLAINTEXT"]) as broker:
        yield Site([broker])


@contextlib.contextmanager
def secured_cluster(directory, settings=None):
    with contextlib.ExitStack() as stack:
        etcd, authority, key = stack.enter_context(clusters.Etcd(directory)), Identity(directory), sasl.Key("ES256")
        settings = (
            SETTINGS
            | AUTHORIZER
            | trusting(key, directory)
            | {
                "martlet.metadata.store": etcd.store,
                "default.replication.factor": 3,
                "ssl.client.auth": "requested",
                "security.inter.broker.protocol": "SSL",
                "sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER",
            }
            | (settings or {})
        )
        first, *_ = members = [
            stack.enter_context(
                Secured(
                    directory / f"broker-{node}",
                    settings | listeners("https://") | {"node.id": node},
                    ["SASL_SSL", "SSL"],
                    authority,
                )
            )
            for node in (1, 2, 3)
        ]
        first.add_users(
            "admin", client=first.client("SSL") | {"ssl.keystore.location": authority.issue("CN=broker").file}
        )
        wait_until(lambda: all(broker.run("topic", "list").returncode == 0 for broker in members))
        yield Site(members, key)


@contextlib.contextmanager
def behind_nginx(site, directory, port=None, locations=""):
    """The site under the path /kafka/ of an nginx with the configuration that CONSOLE.md shows, and `locations`."""
    (documented,) = re.findall(r"```nginx\n(.*?)```", (ROOT / "docs/use/CONSOLE.md").read_text(), re.DOTALL)
    port = port or reserve_port()
    identity = Identity(directory).issue("CN=proxy", "localhost")
    temporary = " ".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (directory / "nginx.conf").write_text(f"""
        daemon off; master_process off; pid nginx.pid; events {{}}
        http {{
            access_log off; {temporary}
            server {{
                listen 127.0.0.1:{port} ssl; ssl_certificate {identity.file}; ssl_certificate_key {identity.file};
                {documented.replace("https://10.0.0.1:9644", site.url)}
                {locations}
            }}
        }}""")

    with Program(need_program("/usr/sbin/nginx"), "-p", directory, "-c", "nginx.conf", "-e", "stderr") as nginx:
        nginx.wait_for_port(port)
        proxied = copy.copy(site)
        proxied.url = f"https://127.0.0.1:{port}/kafka"
        yield proxied


class Console:
    """A tab. Leaving it fails if the page has thrown an error, broken its policy, or turned to another site."""

    def __init__(self, browser, site, provider_url=None):
        self.provider_url = provider_url
        self.site, self.faults, self.uses_commands = site, [], False
        self.context = browser.new_context(ignore_https_errors=True, timezone_id="Asia/Seoul")
        self.context.set_default_timeout(PATIENCE_MS)
        self.page = page = self.context.new_page()
        self.main, self.dialog = page.locator("main"), page.locator("dialog")
        self.rows, self.records = page.locator("main tbody tr"), page.locator(".records > .table tbody tr")
        page.add_init_script(
            "addEventListener('securitypolicyviolation', event => console.error(event.violatedDirective))"
        )
        page.on("pageerror", lambda error: self.faults.append(error.stack))
        page.on("console", self._note)
        page.on("request", self._check_destination)

    def _check_destination(self, request):
        if not any(url and url in request.url for url in (self.site.url, self.provider_url)):
            self.faults.append(request.url)

    def _note(self, message):
        if self.provider_url and message.location["url"].startswith(self.provider_url):
            return
        is_refusal = message.text.startswith("Failed to load resource") and "/api/" in message.location["url"]
        if message.type == "error" and (not is_refusal or "status of 500" in message.text):
            self.faults.append(f"{message.text} at {message.location['url']}")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.page.unroute_all(behavior="ignoreErrors")
        self.context.close()
        assert not self.faults

    def open(self, *path, **state):
        self.page.evaluate("document.querySelector('h1')?.classList.add('previous')")
        self.page.goto(
            f"{self.site.url}/#/{'/'.join(quote(name, safe='') for name in path)}?{urlencode(state, doseq=True)}"
        )
        expect(self.page.locator("h1:not(.previous)")).to_be_visible()

    def log_in(self, user):
        self.fill({"User": user, "Password": password_of(user)})
        self.click("Log in")
        expect(self.page.locator(".account")).to_contain_text(user)

    @property
    def front(self):
        return self.page.locator("dialog, body:not(:has(dialog))")

    def button(self, name):
        return self.front.get_by_role("button", name=name, exact=True)

    def click(self, name):
        self.button(name).click()

    def follow(self, name):
        self.main.get_by_role("link", name=name, exact=True).click()

    def unfold_filters(self):
        self.main.get_by_role("button", name="Filters", expanded=False).click()

    def begin(self, name, values=None):
        """Opens a dialog by its button, and fills it in."""
        self.click(name)
        # A record's dialog stays open while the bytes for its editor are loaded, and has labels of the same names.
        expect(self.page.locator("dialog:not(.drawer)")).to_be_visible()
        self.fill(values or {})

    def fill(self, values):
        for label, value in values.items():
            control = self.front.get_by_label(label, exact=True).last
            if control.evaluate("control => control.matches('select')"):
                control.select_option(label=value)
            else:
                control.fill(value)

    def confirm(self, verb, stdin=""):
        """Makes the change of the open dialog: by its button, or by running the command that it shows."""
        expect(self.button(verb)).to_be_enabled()
        if self.uses_commands:
            self.site.shell(self.dialog.locator(".command code").text_content(), stdin)
            self.click("Cancel")
            self.page.evaluate("dispatchEvent(new Event('datachange'))")
        else:
            self.check_accessibility()
            self.click(verb)
        expect(self.dialog).to_have_count(0)

    def shows(self, *texts):
        for text in texts:
            expect(self.front).to_contain_text(text, use_inner_text=True)

    def stat(self, name):
        return self.page.locator(f".stats dt:text-is('{name}') + dd")

    def set_hidden(self, is_hidden):
        self.page.evaluate(
            """value => {
            Object.defineProperty(document, "hidden", { value, configurable: true });
            document.dispatchEvent(new Event("visibilitychange"));
        }""",
            is_hidden,
        )

    def check_accessibility(self):
        from axe_playwright_python.sync_playwright import Axe

        found = Axe().run(self.page, options={"resultTypes": ["violations"], "preload": False}).response["violations"]
        assert not [(each["id"], each["nodes"][0]["html"], each["nodes"][0]["failureSummary"]) for each in found]

    def inspect(self, *texts, failures=0):
        """The view has the texts and no markup from data, and is accessible in both themes, at 400 px and on a
        desktop.
        """
        self.shows(*texts)
        expect(self.page.locator(".loading")).to_have_count(0)
        expect(self.page.locator(".failure")).to_have_count(failures)
        expect(self.page.locator("img[onerror]")).to_have_count(0)
        if self.uses_commands:
            return
        for theme, width in zip(("light", "dark") if self.site.key else ("dark", "light"), (400, 1280)):
            self.page.emulate_media(color_scheme=theme)
            self.page.set_viewport_size({"width": width, "height": 800})
            expect(self.page.locator("html")).to_have_attribute("data-theme", theme)
            expect(self.page.locator("html")).to_have_js_property("scrollWidth", width)
            self.check_accessibility()
