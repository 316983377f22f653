"""Single sign-on in Chromium against glewlwyd, and what the console offers to users with few permissions.

Three brokers are behind nginx, under a path. A login begins at the first broker, and its callback goes to the second.
"""

import contextlib
from urllib.parse import parse_qsl, urlsplit

import pytest
from confluent_kafka import Producer

from testkit import consoles, identity_providers
from testkit.consoles import Console, expect
from testkit.reserved_ports import reserve_port
from testkit.secured import password_of

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
SINGLE_SIGN_ON = "Log in with single sign-on"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    port = reserve_port()
    console_url = f"https://127.0.0.1:{port}/kafka/"
    with contextlib.ExitStack() as stack:
        provider = stack.enter_context(identity_providers.glewlwyd(tmp_path_factory.mktemp("provider"), console_url))
        settings = provider.settings(console_url)
        cluster = stack.enter_context(consoles.secured_cluster(tmp_path_factory.mktemp("cluster"), settings))
        callback = "/api/v1/session/sso/callback"
        second = consoles.Site(cluster.brokers[1:], cluster.key)
        location = f"location = /kafka{callback} {{ proxy_pass {second.url}{callback}; }}"
        site = stack.enter_context(consoles.behind_nginx(cluster, tmp_path_factory.mktemp("proxy"), port, location))
        site.provider = provider
        site.direct_url = cluster.url
        site.create("orders", [{"key": "k", "value": "first order"}])
        site.call("consume", "orders", "--group", "billing", "--from", "beginning", "--until-end")
        site.call("acl", "grant", "Group:readers", "reader", "orders")
        provider.add_user("carol", ["readers", "sales"])
        yield site
    assert not any(identity_providers.CLIENT_SECRET in broker.log_text() for broker in cluster.brokers)


@pytest.fixture
def console(browser, site, request):
    request.node.brokers = site.brokers
    with Console(browser, site, site.provider.url) as console:
        yield console


def log_in_at_provider(console, user):
    console.click(SINGLE_SIGN_ON)
    console.page.fill("#username", user)
    console.page.fill("#password", password_of(user))
    console.page.keyboard.press("Enter")
    console.page.get_by_role("button", name="Continue").click()


def log_in(console, user, *path, **state):
    console.open(*path, **state)
    log_in_at_provider(console, user)
    expect(console.page.locator(".account")).to_contain_text(user)


def check_offers(console, tabs=(), buttons=()):
    """The page has exactly these tabs and buttons, apart from those that sort, copy or search."""
    expect(console.main.locator(".loading")).to_have_count(0)
    expect(console.main.locator(".tabs a:visible")).to_have_text(list(tabs))
    expect(console.main.locator("button.button:visible:not(.square, form *)")).to_have_text(list(buttons))


def test_a_login_leads_to_the_view_that_was_asked_for(console, site):
    visited = []
    console.page.on("request", lambda request: visited.append(request.url))
    console.open("topics", "orders", text="first order")
    asked = console.page.url
    console.inspect(SINGLE_SIGN_ON)
    log_in_at_provider(console, "carol")
    expect(console.records).to_have_count(1)
    assert console.page.url == asked
    session = console.page.evaluate("fetch('api/v1/session').then(response => response.json())")
    assert (session["principal"], sorted(session["groups"])) == ("User:carol", ["Group:readers", "Group:sales"])
    (cookie,) = [each for each in console.context.cookies() if "martlet" in each["name"]]
    assert cookie["httpOnly"] and cookie["secure"] and cookie["sameSite"] == "Strict"

    console.click("Log out")
    console.shows("Log in to Martlet")
    (callback,) = [url for url in visited if url.startswith(f"{site.url}/?")]
    console.page.goto(callback)
    console.inspect("This login was not begun in this browser")
    assert "code=" not in console.page.url


def test_the_provider_takes_a_code_once_for_all_brokers(console, site):
    console.open("topics")
    with console.page.expect_request("**/sso/callback") as sent:
        log_in_at_provider(console, "carol")
    headers = {"Cookie": sent.value.all_headers()["cookie"]}
    console.shows("orders")
    url = f"{site.direct_url}/api/v1/session/sso/callback"
    repeated = console.context.request.post(url, data=sent.value.post_data_json, headers=headers)
    assert repeated.status == 401 and "the identity provider has refused" in repeated.json()["detail"]


def test_a_refusal_of_the_provider_keeps_the_view_and_shows_no_foreign_text(console, site):
    console.open("groups")
    with console.page.expect_request(f"{site.provider.issuer}/auth?*") as sent:
        console.click(SINGLE_SIGN_ON)
    state = dict(parse_qsl(urlsplit(sent.value.url).query))["state"]
    expect(console.page.locator("#username")).to_be_visible()
    console.page.goto(f"{site.url}/?state={state}&error=access_denied&error_description=Call+555")
    expect(console.main.get_by_role("alert")).to_have_text(
        "The identity provider has refused the login (access_denied)."
    )
    assert console.page.url.startswith(f"{site.url}/#/groups")


def test_a_login_at_another_address_moves_to_the_registered_one(browser, site):
    page = browser.new_page(ignore_https_errors=True)
    page.goto(f"{site.direct_url}/#/topics/orders")
    page.get_by_role("button", name=SINGLE_SIGN_ON).click()
    page.fill("#username", "carol")
    page.fill("#password", password_of("carol"))
    page.keyboard.press("Enter")
    page.get_by_role("button", name="Continue").click()
    expect(page.locator("main")).to_contain_text("first order")
    assert page.url == f"{site.url}/#/topics/orders"
    page.close()


def test_a_reader_is_offered_no_change(console, site):
    log_in(console, "carol", "topics")
    sections = console.page.locator(".sidebar nav a:visible")
    expect(sections).to_have_text(["Overview", "Topics", "Schemas", "Clients", "Access"])
    check_offers(console)
    console.open("topics", "orders")
    expect(console.records).to_have_count(1)
    console.main.get_by_label("Select all shown").check()
    check_offers(console, ["Records", "Partitions", "Analysis", "Clients"], ["Clear", "Download"])
    console.inspect("first order")
    console.follow("Partitions")
    check_offers(console, ["Records", "Partitions", "Analysis", "Clients"])
    console.open("access")
    check_offers(console, ["Check"])
    expect(console.main.get_by_label("Principal")).to_be_hidden()
    console.inspect("Why is this refused?")
    console.page.keyboard.press("Control+k")
    expect(console.dialog.locator(".results a span:first-child")).to_have_text(sections.all_inner_texts())


def test_offers_follow_the_rules(console, site):
    def grant(*rule):
        site.call("acl", "grant", "dave", *rule)

    site.provider.add_user("dave", [])
    producer = Producer(site.client | {"transactional.id": "import"})
    producer.init_transactions(60)
    producer.begin_transaction()
    site.create("stock")
    producer.produce("stock", "uncommitted")
    producer.flush(60)
    grant("describe", "stock", "--group", "billing", "--transactional-id", "import", "--cluster")
    grant("describe-configs", "stock")
    log_in(console, "dave", "topics", "stock")
    topic_tabs = ["Partitions", "Groups", "Clients", "Settings"]
    check_offers(console, topic_tabs)
    expect(console.main.locator(".tabs [aria-current]")).to_have_text("Partitions")
    console.follow("Settings")
    expect(console.rows.first).to_be_visible()
    expect(console.button("Change")).to_have_count(0)
    console.open("groups", "billing")
    check_offers(console, ["Offsets", "Members", "Rebalances"])
    console.open("access", tab="rules")
    check_offers(console, ["Users", "Rules", "Check"])
    console.open("transactions")
    console.shows("import")
    check_offers(console)

    grant("writer", "stock", "--transactional-id", "import")
    check_offers(console, buttons=["Abort"])
    console.open("topics", "stock")
    check_offers(console, topic_tabs, ["Write record"])
    grant("create", "stock.*")
    console.open("topics")
    check_offers(console, buttons=["Create topic"])
