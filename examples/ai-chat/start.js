// Builds the page and the back end, and starts them. If no store runs, it starts one, too.
import { spawn } from 'node:child_process';
import { build } from 'esbuild';

process.chdir(import.meta.dirname);
const answers = () => fetch('http://127.0.0.1:4000/health/ready').then(({ ok }) => ok, () => false);

const client = '../../sdk/typescript/src'; // in your application, install it as docs/clients.md says
const common = { bundle: true, nodePaths: ['node_modules'], logLevel: 'warning' };
await build({
  ...common, entryPoints: ['page.tsx'], outfile: 'public/page.js', minify: true, jsx: 'automatic',
  define: { 'process.env.NODE_ENV': '"production"' },
});
await build({
  ...common, entryPoints: ['server.ts'], outfile: 'build/server.js', platform: 'node', format: 'esm', packages: 'external',
  alias: {
    '@fastpaca/fastpaca': client + '/index.ts', '@fastpaca/fastpaca/ai': client + '/ai.ts', '@fastpaca/fastpaca/node': client + '/node.ts',
  },
});

if (!process.env.FASTPACA_ADDR && !(await answers())) {
  console.log('Starting a store with "make run"...');
  const make = spawn('make', ['run'], { cwd: '../..', stdio: ['ignore', 'ignore', 'inherit'] });
  make.on('exit', code => process.exit(code ?? 1));
  while (!(await answers())) await new Promise(resolve => setTimeout(resolve, 200));
}
await import('./build/server.js');
