/** Moves the focus and the scroll position to the top: for a new view, or after the focused button disappears. */
export function toTop(): void {
  document.querySelector("main")?.focus({ preventScroll: true });
  scrollTo(0, 0);
}
