#!/usr/bin/env bash
# Glewlwyd 2.7.5 (Debian 12): the token endpoint refuses a correct client secret that has a character such as "+", "/" or "=".
#
# RFC 6749, section 2.3.1, says that a client form-encodes its id and its secret before it puts them into the header of Basic
# authentication. Glewlwyd compares them without decoding. So a client that follows the RFC is refused, and one that does not is accepted.
# A secret of letters, digits and "-._~" works with both. The same run shows a smaller deviation: a wrong code gets status 403 and
# "invalid_code", where section 5.2 has status 400 and "invalid_grant".
#
# Seen on 2026-12-30. The code is made up, so "invalid_code" means that the client was accepted:
#   encoded secret: 403 unauthorized_client
#   raw secret: 403 invalid_code
set -euo pipefail
command -v glewlwyd >/dev/null || { echo "this needs the Debian package glewlwyd" >&2; exit 1; }
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
cd "$place"
sqlite3 -cmd 'pragma synchronous = off' glewlwyd.db </usr/share/dbconfig-common/data/glewlwyd/install/sqlite3
python3 - <<'END'
import base64
import json
import pathlib
import socket
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request

SECRET = "a+b/c="
with socket.create_server(("127.0.0.1", 0)) as probe:
    port = probe.getsockname()[1]
url = f"http://localhost:{port}"
pathlib.Path("glewlwyd.conf").write_text(f"""
    port={port}
    bind_address="127.0.0.1"
    external_url="{url}"
    login_url="login.html"
    api_prefix="api"
    log_mode="console"
    log_level="INFO"
    cookie_secure=0
    hash_algorithm="SHA512"
    user_module_path="/usr/lib/glewlwyd/user"
    client_module_path="/usr/lib/glewlwyd/client"
    user_auth_scheme_module_path="/usr/lib/glewlwyd/scheme"
    plugin_module_path="/usr/lib/glewlwyd/plugin"
    database={{type="sqlite3"; path="glewlwyd.db"}}
""")
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())


def is_listening():
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


def post(path, body):
    opener.open(urllib.request.Request(f"{url}/api{path}", json.dumps(body).encode(), {"Content-Type": "application/json"}))


def refusal(secret):
    form = urllib.parse.urlencode({"grant_type": "authorization_code", "code": "x" * 32, "redirect_uri": url})
    basic = base64.b64encode(f"app:{secret}".encode()).decode()
    try:
        opener.open(urllib.request.Request(f"{url}/api/oidc/token", form.encode(), {"Authorization": f"Basic {basic}"}))
    except urllib.error.HTTPError as error:
        return f"{error.code} {json.load(error)['error']}"


server = subprocess.Popen(["glewlwyd", "--config-file", "glewlwyd.conf"], stdout=subprocess.DEVNULL)
try:
    # Glewlwyd logs that it has started before it listens.
    while server.poll() is None and not is_listening():
        time.sleep(0.05)
    post("/auth/", {"username": "admin", "password": "password"})
    parameters = {"iss": url, "jwt-type": "sha", "jwt-key-size": "256", "key": "k" * 32, "auth-type-code-enabled": True}
    post("/mod/plugin/", {"module": "oidc", "name": "oidc", "display_name": "oidc", "parameters": parameters})
    post("/client/", {
        "client_id": "app", "confidential": True, "client_secret": SECRET, "redirect_uri": [url], "scope": [],
        "authorization_type": ["code"], "token_endpoint_auth_method": ["client_secret_basic"]})
    encoded = refusal(urllib.parse.quote_plus(SECRET))
    raw = refusal(SECRET)
finally:
    server.kill()
    server.wait()
print(f"encoded secret: {encoded}\nraw secret: {raw}")
assert (encoded, raw) == ("403 unauthorized_client", "403 invalid_code"), "Glewlwyd behaves differently now"
END
