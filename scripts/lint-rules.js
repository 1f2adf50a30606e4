// The project's own lint rules, as a plugin of oxlint. oxlint.config.ts says where each applies.

/** Makes a rule that reports each piece of syntax that the selector matches. */
function forbid(selector, message) {
  return { create: (context) => ({ [selector]: (node) => context.report({ node, message }) }) }
}

export default {
  meta: { name: 'skerry' },
  rules: {
    'no-private-keyword': forbid(
      ':matches(PropertyDefinition, MethodDefinition)[accessibility="private"]',
      'Write #name: it is private at run time too.',
    ),
    'no-export-all': forbid('ExportAllDeclaration', 'Name what a module exports.'),
    'no-raw-output': forbid(
      'MemberExpression[object.property.name=/^std(out|err)$/][property.name="write"]',
      'Use writeOut or writeErr of cli/output.ts, which escape control characters.',
    ),
    'no-silent-skip': forbid(
      'MemberExpression[object.name=/^(test|it|describe|suite)$/][property.name=/^(skip|only|todo|skipIf|runIf)$/]',
      "Skip inside the test, with a reason: context.skip('why').",
    ),
    'no-short-wait': forbid(
      'CallExpression[callee.object.name="vi"][callee.property.name=/^wait(For|Until)$/]:not(:has(Property[key.name="timeout"]))',
      'It gives up after one second, too soon for a busy machine. Use expect.poll.',
    ),
    'no-bare-regex-match': forbid(
      'CallExpression[callee.property.name="toMatchObject"] Property > Literal[regex]',
      'This matches any value. Use expect.stringMatching.',
    ),
  },
}
