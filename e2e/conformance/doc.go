// Package conformance runs the SDKs that have to understand this server's answers.
//
// The npm package ai validates and converts each window that was rendered as ai-sdk or
// ai-sdk-model, and resumes answers that are being written. openai and @openai/agents, of npm and
// for Python, keep conversations in a server. LangGraph, LangChain, @openai/agents and the Claude
// Agent SDK keep their state there through sdk/typescript.
//
// package-lock.json pins the versions of npm; after a change of package.json write it anew with
// npm install --omit-lockfile-registry-resolved. In claude also add --legacy-peer-deps.
// ai is version 6 and ai7 version 7, because the adapter supports both. typescript7 is the compiler;
// typescript is version 5, which openapi-typescript needs.
// earlierDependencies in package.json has the versions for make test-earlier.
package conformance
