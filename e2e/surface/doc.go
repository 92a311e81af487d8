// Package surface compares the Go, TypeScript and Python clients with httpd/openapi.json. It ships
// nothing.
//
// operations.txt names the method of each client for each operation, or the reason why there is
// none. The test fails when the description has an operation that is not listed there, or a query
// parameter, request field or enum value that a client's code does not mention.
package surface
