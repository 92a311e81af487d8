// Prints the methods of classes of the TypeScript client, one per line: class, call, comment.
// The arguments are pairs of a file and a class in it.
import * as ts from 'typescript/ast';
import { API } from 'typescript/sync';

/** @type {(parameter: ts.ParameterDeclaration) => string} */
function describe(parameter) {
  const name = ts.isIdentifier(parameter.name) ? parameter.name.text : 'options';
  if (parameter.dotDotDotToken) return `...${name}`;
  return parameter.questionToken || parameter.initializer ? `${name}?` : name;
}

/** @type {(member: ts.ClassElement) => boolean} */
function isPublicMethod(member) {
  return (
    ts.isMethodDeclaration(member) &&
    ts.isIdentifier(member.name) &&
    !(ts.getCombinedModifierFlags(member) & ts.ModifierFlags.NonPublicAccessibilityModifier) &&
    !ts.getJSDocTags(member).some((tag) => tag.tagName.text === 'internal')
  );
}

/** @type {(method: ts.MethodDeclaration) => number} */
function countRequired(method) {
  return method.parameters.filter((parameter) => !describe(parameter).endsWith('?')).length;
}

using api = new API();
const pairs = process.argv.slice(2);
while (pairs.length > 0) {
  const [file, name] = pairs.splice(0, 2);
  const source = api.createSourceFileFromFile(file).sourceFile;
  const classNamed = (wanted) => source.statements.find((s) => ts.isClassDeclaration(s) && s.name?.text === wanted);
  const declaration = classNamed(name);
  const base = classNamed(declaration.heritageClauses?.[0].types[0].expression.text);
  const listed = new Set();
  const methods = [...(base?.members ?? []), ...declaration.members].filter(isPublicMethod);
  for (const method of methods) {
    // The first overload has the comment, but may require what another leaves optional.
    if (listed.has(method.name.text)) continue;
    listed.add(method.name.text);
    const comment = ts.getTextOfJSDocComment(ts.getJSDocCommentsAndTags(method).at(-1)?.comment) ?? '';
    const overloads = methods.filter((other) => other.name.text === method.name.text);
    const [{ parameters }] = overloads.toSorted((a, b) => countRequired(a) - countRequired(b));
    const call = `${method.name.text}(${parameters.map(describe).join(', ')})`;
    console.log([name, call, comment.replaceAll(/\s+/g, ' ')].join('\t'));
  }
}
