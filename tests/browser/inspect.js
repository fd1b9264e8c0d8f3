// The body of a function that returns the problems of the current page.

// A live update during the check would leave axe-core with elements that no longer exist.
const setHidden = value => {
  Object.defineProperty(document, 'hidden', { value, configurable: true });
  document.dispatchEvent(new Event('visibilitychange'));
};
setHidden(true);
return axe.run({ preload: false, resultTypes: ['violations'] }).then(({ violations }) => {
  setHidden(false);
  const problems = violations.map(rule => `${rule.id}: ${rule.nodes.map(node => node.html)}`);
  if (document.documentElement.scrollWidth > innerWidth) problems.push('the page is too wide');
  if (document.querySelector('img')) problems.push('markup was injected');
  if (!document.styleSheets[0]?.cssRules.length) problems.push('the style sheet is missing');
  return problems;
});
