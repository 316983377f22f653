const system = matchMedia("(prefers-color-scheme: dark)");
const systemTheme = () => system.matches ? "dark" : "light";
const { dataset } = document.documentElement;

export function followTheme() {
  const follow = () => apply(storage()?.getItem("theme") ?? systemTheme());
  system.addEventListener("change", follow);
  follow();
}

/** Choosing the system's theme means following the system again. */
export function toggleTheme() {
  apply(dataset.theme === "dark" ? "light" : "dark");
  if (dataset.theme === systemTheme()) storage()?.removeItem("theme");
  else storage()?.setItem("theme", dataset.theme);
}

function apply(theme) {
  dataset.theme = theme;
  dispatchEvent(new Event("themechange"));
}

/** A browser that blocks site data throws. */
function storage() {
  try {
    return localStorage;
  } catch {
    return null;
  }
}
