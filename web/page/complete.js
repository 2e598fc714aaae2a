// The list of suggestions below the query and the namespaces.

import { html, input } from "./dom.js";
import { namespaceSuggestions, querySuggestions } from "./suggest.js";

const OPTIONS_MAX = 12;

/** @param {HTMLInputElement} field @param {typeof querySuggestions} suggestionsAt */
function attach(field, suggestionsAt) {
  const isQuery = field.id === "query";
  const list = html("ul", {
    id: `${field.id}-options`,
    role: "listbox",
    class: "card",
    "aria-label": "Suggestions",
  });
  let [active, round] = [-1, 0];
  field.closest(".field")?.append(list);
  // ARIA does not allow a textarea to be a combobox.
  if (!isQuery) field.role = "combobox";
  Object.assign(field, { ariaAutoComplete: "list" }).setAttribute("aria-controls", list.id);

  /** @param {number} at */
  function activate(at) {
    active = at;
    [...list.children].forEach((option, other) => (option.ariaSelected = String(other === at)));
    field.setAttribute("aria-activedescendant", list.children[at]?.id ?? "");
  }

  /** @param {HTMLElement[]} options */
  function show(options) {
    round += 1;
    list.replaceChildren(...options);
    if (!isQuery) field.ariaExpanded = String(options.length > 0);
    activate(-1);
  }

  async function suggest(isRequested = true) {
    show([]);
    const [end, startedRound] = [field.selectionStart ?? 0, round];
    // Ignore errors: the search itself reports them.
    const { typed, options } = await suggestionsAt(field.value.slice(0, end), isRequested).catch(() => ({
      typed: "",
      options: [],
    }));
    if (startedRound !== round) return;
    show(
      options.slice(0, OPTIONS_MAX).map(({ text, note = "" }, at) => {
        const option = html(
          "li",
          { id: `${list.id}-${at}`, role: "option" },
          html("code", {}, text.slice(0, 100)),
          html("small", {}, note),
        );
        option.onclick = () => {
          field.setSelectionRange(end - typed.length, end + field.value.slice(end).search(/[\s,()|]|$/));
          // Unlike setRangeText, this can be undone. Its input event suggests what follows.
          document.execCommand("insertText", false, text);
          if (!isQuery || /\w$/.test(text)) show([]);
          if (!isQuery) field.form?.requestSubmit();
        };
        return option;
      }),
    );
  }

  show([]);
  list.onmousedown = (event) => event.preventDefault();
  field.oninput = () => suggest(false);
  field.onclick = () => (isQuery && field.value ? show([]) : suggest());
  field.onblur = () => show([]);
  field.onkeydown = (event) => {
    const { key, altKey, ctrlKey, shiftKey, isComposing } = event;
    const count = list.children.length;
    const chosen = list.children[key === "Tab" && isQuery && field.value ? Math.max(0, active) : active];
    if (isComposing) return;
    // Before the end of a query, the arrow moves to the next line.
    const isAtEnd = !isQuery || field.selectionStart === field.value.length;
    if ((key === " " && ctrlKey) || (key === "ArrowDown" && !count && isAtEnd)) suggest();
    else if (key === "ArrowDown" && count) activate((active + 1) % count);
    else if (key === "ArrowUp" && count) activate((Math.max(active, 0) + count - 1) % count);
    else if (["Enter", "Tab"].includes(key) && !shiftKey && !altKey && chosen instanceof HTMLElement)
      chosen.click();
    else if (key === "Escape" && count) show([]);
    else return /^(Enter|Arrow|Home|End)/.test(key) ? show([]) : undefined;
    event.preventDefault();
  };
}

export function attachCompletion() {
  attach(input("query"), querySuggestions);
  attach(input("namespace"), namespaceSuggestions);
}
