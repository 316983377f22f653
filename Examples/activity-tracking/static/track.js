// An event waits in localStorage until the shop has acknowledged it, so it outlives the page and an outage.
const visitor = localStorage.visitor ??= `browser-${crypto.randomUUID()}`;

export function track(action, product = null) {
  const id = crypto.randomUUID();
  localStorage[`event ${Date.now()} ${id}`] = JSON.stringify({id, visitor, action, page: location.pathname, product});
}

async function sendWaiting() {
  for (const [key, body] of Object.entries(localStorage).filter(([key]) => key.startsWith("event ")).sort()) {
    const request = {method: "POST", headers: {"Content-Type": "application/json"}, body, keepalive: true};
    const response = await fetch("/events", request).catch(() => null);
    if (!response || response.status >= 500) return setTimeout(sendWaiting, 2000);
    localStorage.removeItem(key);
  }
  setTimeout(sendWaiting, 200);
}
setTimeout(sendWaiting);
