// Package mcp tests the server's MCP tools with the official client from npm.
package mcp
