// Writes src/openapi.ts from the server's description, which has the types of all bodies. With the
// argument --check it writes nothing, and fails if the file would change.
import { readFile, writeFile } from 'node:fs/promises';
import openapiTS, { astToString } from 'openapi-typescript';

const description = JSON.parse(await readFile(process.env.OPENAPI ?? '../../httpd/openapi.json', 'utf8'));
const { schemas } = description.components;
// An id is null only if it was sent so. Released programs compile with event.message.id as a string.
schemas.Message.properties.id.type = 'string';
// Released programs compile with any field of a chunk, since its type was never.
const draftEvent = schemas.Event.oneOf.find(event => event.properties?.chunks);
delete draftEvent.properties.chunks.items.additionalProperties;
// The same holds for a rendered message, as in result.window.messages[0].role.
delete schemas.RenderedWindow.properties.messages.items.additionalProperties;
// Types of paths repeat those of the bodies; the client's methods have their own.
const types = await openapiTS({
  openapi: description.openapi,
  info: description.info,
  paths: {},
  components: { schemas },
});
const text = '// Written by `npm run types` from httpd/openapi.json. Do not edit.\n' + astToString(types);
if (!process.argv.includes('--check')) await writeFile('src/openapi.ts', text);
else if (text !== (await readFile('src/openapi.ts', 'utf8'))) {
  console.error(
    'sdk/typescript/src/openapi.ts is older than httpd/openapi.json: run `npm ci && npm run types` in sdk/typescript',
  );
  process.exit(1);
}
