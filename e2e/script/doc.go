// Package script runs Node.js programs that use a real server: packages of npm and browsers.
//
// A program gets the server by the module server.js, which Install puts beside it:
//
//	import { server } from './server.js';
//	await server.start({ FASTPACA_API_KEY: 'secret' }); // with these settings; the store is empty
//	await server.kill();                                // SIGKILL; stop() is SIGTERM
//	await server.start();                               // same address, data and settings
//
// NewCluster makes a cluster of it: server.kill(0) ends the first node, server.start(null, 0)
// starts it again.
//
// Python returns a Python with the packages of the tests. Its programs call the same addresses.
//
// Install and Python skip the test unless the suites are enabled (internal/testkit/suite).
package script
