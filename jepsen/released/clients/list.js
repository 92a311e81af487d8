// Prints the public API of the TypeScript client in the directory process.argv[2]; doc.go describes
// the format. Members that come from other packages are left out.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as ts from 'typescript/ast';
import { serverFS } from 'typescript/fs';
import { API, ModuleKind, ObjectFlags, SymbolFlags } from 'typescript/sync';

const root = process.argv[2];
const entries = Object.entries(JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).exports)
  .filter(([, target]) => target.types)
  .map(([name, target]) => [name, join(root, target.types.replace('dist', 'src').replace('.d.ts', '.ts'))]);
const options = {
  strict: true,
  target: ts.ScriptTarget.ES2024,
  module: ModuleKind.NodeNext,
  types: [],
};
// Hiding installed packages gives the same list with and without node_modules.
const { useOS, error } = serverFS;
using api = new API({
  fs: {
    fileExists: (path) => (path.includes('/node_modules/') ? false : useOS),
    directoryExists: useOS,
    getAccessibleEntries: useOS,
    readFile: useOS,
    realpath: useOS,
    stat: useOS,
    writeFile: error,
    removeFile: error,
  },
});
const program = api.createProgram(entries.map(([, file]) => file), options);
const { checker } = program.getProject();
const lines = new Set();

/** @type {(type: Type) => Type[]} */
const variants = (type) => (type.isUnionType() ? type.getTypes() : [type]);

/** @type {(type: Type) => Symbol[]} */
const members = (type) =>
  checker.getPropertiesOfType(type).filter((member) => {
    const declaration = member.declarations[0]?.resolve();
    return (
      declaration?.getSourceFile().fileName.startsWith(root) &&
      !member.name.startsWith('#') &&
      !(ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier) &&
      !ts.getJSDocTags(declaration).some((tag) => tag.tagName.text === 'internal')
    );
  });

/** Symbols such as `__@asyncIterator@12` end in a number that changes between runs.
 * @type {(member: Symbol) => string} */
const nameOf = (member) => member.name.replace(/^__@(\w+)@\d+$/, '[$1]');

/** Lists the fields and string literals of a value that is passed or returned.
 * @type {(name: string, type: Type, passed: boolean) => void} */
function listValue(name, type, passed) {
  for (const variant of variants(type)) {
    if (variant.isStringLiteralType()) lines.add(`${name} may be "${variant.value}"`);
    const fields = members(variant);
    for (const field of fields) lines.add(`${name} has ${nameOf(field)}`);
    if (passed && fields.length > 0 && !(variant.objectFlags & ObjectFlags.Class)) {
      const required = fields.filter((field) => !(field.flags & SymbolFlags.Optional));
      lines.add([name, 'requires', ...required.map(nameOf).toSorted()].join(' '));
    }
  }
}

/** @type {(name: string, signatures: readonly Signature[]) => void} */
function listCalls(name, signatures) {
  for (const signature of signatures) {
    const required = [];
    for (const [i, parameter] of signature.getParameters().entries()) {
      const declaration = parameter.valueDeclaration.resolve();
      lines.add(`${name} has argument ${i}`);
      if (!checker.isOptionalParameter(declaration) && !declaration.dotDotDotToken) required.push(i);
      const type = checker.getTypeOfSymbol(parameter);
      listValue(`${name}(${i})`, checker.getBaseConstraintOfType(type) ?? type, true);
    }
    lines.add([name, 'requires', ...required].join(' '));
    const result = signature.getReturnType();
    listValue(`${name}()`, checker.getAwaitedType(result) ?? result, false);
  }
}

/** @type {(name: string, type: Type) => void} */
function listType(name, type) {
  listValue(name, type, false);
  listCalls(name, type.getCallSignatures());
  for (const member of members(type).filter((m) => m.flags & SymbolFlags.Method)) {
    listCalls(`${name}.${nameOf(member)}`, checker.getTypeOfSymbol(member).getCallSignatures());
  }
}

for (const [entry, file] of entries) {
  const module = checker.getSymbolAtLocation(program.getSourceFile(file));
  for (const exported of checker.getExportsOfModule(module)) {
    const name = `${entry}:${exported.name}`;
    const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    if (symbol.flags & SymbolFlags.Type) {
      lines.add(`${name} is a type`);
      listType(name, checker.getDeclaredTypeOfSymbol(symbol));
    }
    if (symbol.flags & SymbolFlags.Value) {
      const type = checker.getTypeOfSymbol(symbol);
      lines.add(`${name} is a value`);
      if (!type.isStringLiteralType()) listType(name, type); // a version may change
      listCalls(`${name}.new`, type.getConstructSignatures());
    }
  }
}
console.log([...lines].join('\n'));
