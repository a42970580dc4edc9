// Prints the public methods of Client as JSON, from which the manual's tables are generated.

import assert from "node:assert/strict";
import { join } from "node:path";
import { API, type Symbol as Declared, SignatureKind } from "typescript/sync";

const root = join(import.meta.dirname, "..");
const api = new API({ cwd: root });
const config = api.parseConfigFile(join(root, "tsconfig.json"));
const program = api.createProgram(config.fileNames, config.options);
const { checker } = program.getProject();

function isPublic(member: Declared): boolean {
  const internal = member.getJsDocTags(checker).some((tag) => tag.name === "internal");
  return !internal && /^[a-z]/.test(member.name);
}

/** Names a parameter. For the options, it lists those other than `signal`, which every method has. */
function describeParameter(parameter: Declared): string[] {
  const isDestructured = parameter.name.startsWith("__"); // The compiler numbers these.
  if (parameter.name !== "options" && !isDestructured) return [parameter.name];
  const options = checker.getPropertiesOfType(checker.getNonNullableType(checker.getTypeOfSymbol(parameter)));
  const names = options.map((option) => option.name).filter((name) => name !== "signal");
  return names.length === 0 ? [] : [`{ ${names.join(", ")} }`];
}

function describeMethod(method: Declared): { name: string; call: string; result: string; doc: string } {
  const [signature] = checker.getSignaturesOfType(checker.getTypeOfSymbol(method), SignatureKind.Call);
  const returned = signature.getReturnType();
  const result = checker.typeToString(checker.getAwaitedType(returned) ?? returned);
  return {
    name: method.name,
    call: `${method.name}(${signature.getParameters().flatMap(describeParameter).join(", ")})`,
    result: result === "void" ? "" : result.replace(/<.*>/, ""),
    doc: method.getDocumentationComment(checker),
  };
}

const source = program.getSourceFile(join(root, "src/client.ts"));
const file = source && checker.getSymbolAtLocation(source);
const exported = file && checker.getMemberInModuleExports(file, "Client");
assert(exported, "src/client.ts exports no Client");
const client = checker.getDeclaredTypeOfSymbol(exported);
console.log(JSON.stringify(checker.getPropertiesOfType(client).filter(isPublic).map(describeMethod)));
api.close();
