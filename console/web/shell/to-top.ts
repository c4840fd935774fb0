/** For a new view, and after a button that is gone once it has worked: the eye and the keyboard go on at the top. */
export function toTop(): void {
  document.querySelector("main")?.focus({ preventScroll: true });
  scrollTo(0, 0);
}
