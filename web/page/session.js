// Signs in with a pasted token or at the identity provider, and signs out. The token stays in this tab, so
// the server needs no sessions.

import { TOKEN_KEY } from "./api.js";
import { byId, dialog, input, visible } from "./dom.js";
import { clearHistory } from "./searches.js";

/** The secrets of a sign-in, while the browser is at the provider. */
const ATTEMPT_KEY = "siltstone-sign-in";
/** The user and sign-out URL, if the token is from the provider. */
const SESSION_KEY = "siltstone-session";
/**
 * Set once the server has accepted the token. A token that never worked is not renewed, because that could
 * loop.
 */
const ACCEPTED_KEY = "siltstone-accepted";
/** Shared by all tabs from a sign-out until the next sign-in, which then asks for credentials again. */
const SIGNED_OUT_KEY = "siltstone-signed-out";

const stored = (/** @type {string} */ key) => JSON.parse(sessionStorage.getItem(key) ?? "null");
const redirectUri = () => location.origin + location.pathname;

function forget() {
  for (const key of [TOKEN_KEY, SESSION_KEY, ACCEPTED_KEY]) sessionStorage.removeItem(key);
  showUser();
}

function showUser() {
  byId("user").textContent = visible(stored(SESSION_KEY)?.user ?? "");
  byId("sign-out").hidden = !sessionStorage.getItem(TOKEN_KEY);
}

/** @param {string} step @param {object} [request] */
async function call(step, request) {
  const options = request && {
    method: "POST",
    body: JSON.stringify(request),
    headers: { "content-type": "application/json" },
  };
  const response = await fetch(`auth/v1/${step}`, options);
  const body = await response.json().catch(() => ({}));
  if (!response.ok)
    throw new Error(body.error ?? `The server returned ${response.status} ${response.statusText}.`);
  return body;
}

/** @param {string} message */
async function showDialog(message) {
  byId("refusal").textContent = visible(message);
  byId("sso").hidden = !(await call("config").catch(() => ({}))).oidc;
  if (!dialog("sign-in").open) dialog("sign-in").showModal();
}

async function goToProvider() {
  try {
    const { url, state, verifier } = await call("begin", {
      redirect_uri: redirectUri(),
      reauthenticate: !!localStorage.getItem(SIGNED_OUT_KEY),
    });
    sessionStorage.setItem(ATTEMPT_KEY, JSON.stringify({ state, verifier, search: location.search }));
    location.assign(url);
  } catch (error) {
    await showDialog(/** @type {Error} */ (error).message);
  }
}

/** Completes a sign-in if the provider has redirected here, and restores the view at which it started. */
async function returnFromProvider() {
  const response = new URLSearchParams(location.search);
  if (!response.has("code") && !response.has("error")) return;
  const attempt = stored(ATTEMPT_KEY);
  sessionStorage.removeItem(ATTEMPT_KEY);
  history.replaceState(null, "", redirectUri() + (attempt?.search ?? ""));
  if (!attempt || response.get("state") !== attempt.state)
    throw new Error("This sign-in was not started in this tab. Sign in again.");
  if (response.has("error"))
    throw new Error(
      `The provider rejected the sign-in: ${response.get("error_description") ?? response.get("error")}`,
    );
  const { token, ...session } = await call("finish", {
    code: response.get("code"),
    verifier: attempt.verifier,
    redirect_uri: redirectUri(),
  });
  sessionStorage.setItem(TOKEN_KEY, token);
  sessionStorage.setItem(SESSION_KEY, JSON.stringify(session));
  localStorage.removeItem(SIGNED_OUT_KEY);
}

/** Takes the token from a URL that `kubectl siltstone web` printed, and removes it from the address bar. */
function takeLocalToken() {
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (!token || location.hostname !== "127.0.0.1") return false;
  sessionStorage.setItem(TOKEN_KEY, token);
  history.replaceState(null, "", redirectUri() + location.search);
  return true;
}

function signOut() {
  const session = stored(SESSION_KEY);
  forget();
  // Queries can quote logs that the next user of this browser may not read.
  clearHistory();
  if (session) localStorage.setItem(SIGNED_OUT_KEY, String(Date.now()));
  if (session?.sign_out_url) location.assign(session.sign_out_url);
  else location.reload();
}

export const noteAccepted = () => sessionStorage.setItem(ACCEPTED_KEY, "true");

/**
 * Handles a 401. While the user has a session at the provider, it renews an expired token without a prompt.
 */
export function signInAgain() {
  const [hadToken, isRenewable] = [
    sessionStorage.getItem(TOKEN_KEY),
    stored(SESSION_KEY) && stored(ACCEPTED_KEY),
  ];
  forget();
  return isRenewable ? goToProvider() : showDialog(hadToken ? "This token is invalid or has expired." : "");
}

/** @param {() => void} render called when the page has a new token, or may need none */
export async function startSession(render) {
  dialog("sign-in").onsubmit = () => {
    sessionStorage.setItem(TOKEN_KEY, input("token").value.trim());
    input("token").value = "";
    showUser();
    render();
  };
  byId("sso").onclick = goToProvider;
  byId("sign-out").onclick = signOut;
  addEventListener("storage", ({ key, newValue }) => {
    if (key !== SIGNED_OUT_KEY || !newValue || !stored(SESSION_KEY)) return;
    forget();
    location.reload();
  });
  // After a sign-out, Back must not restore the page with its results.
  addEventListener(
    "pageshow",
    ({ persisted }) => persisted && localStorage.getItem(SIGNED_OUT_KEY) && location.reload(),
  );
  // A tab that is already open does not reload for the URL of a new run.
  addEventListener("hashchange", () => takeLocalToken() && location.reload());
  takeLocalToken();
  const failure = await returnFromProvider().catch((/** @type {Error} */ error) => error);
  showUser();
  if (failure && !sessionStorage.getItem(TOKEN_KEY)) await showDialog(failure.message);
  else render();
}
