// An address is #/SECTION/NAME?STATE.

export function queryString(values = {}) {
  const pairs = Object.entries(values).flatMap(([name, value]) => [value].flat().map(each => [name, each]));
  const query = new URLSearchParams(pairs.filter(([, value]) => value != null && value !== ""));
  return query.size ? `?${query}` : "";
}

export function address(section, name, state) {
  return `#/${section}${name == null ? "" : `/${encodeURIComponent(name)}`}${queryString(state)}`;
}

export function current() {
  const [, section = "", name, query] = location.hash.match(/^#\/([^/?]*)(?:\/([^?]+))?\/?(?:\?(.*))?$/) ?? [];
  return { section, name: name && unescaped(name), state: new URLSearchParams(query) };
}

export const param = name => current().state.get(name) ?? "";
export const params = name => current().state.getAll(name);

/** The current address with some of its state changed. */
export function addressWith(changes) {
  const { section, name, state } = current();
  const kept = Object.fromEntries([...state.keys()].map(key => [key, state.getAll(key)]));
  return address(section, name, { ...kept, ...changes });
}

// These two record what a page already shows; they do not draw it again.
export const remember = changes => history.replaceState(null, "", addressWith(changes));
export const push = target => target !== location.hash && history.pushState(null, "", target);

/** A click handler for a link that the page follows by itself, unless it is opened in another tab. */
export const inPlace = follow => event => {
  if (event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  follow();
};

function unescaped(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
