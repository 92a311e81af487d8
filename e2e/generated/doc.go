// Package generated tests the server with what tools generate from its OpenAPI document: a turn with
// the default clients of oapi-codegen and openapi-typescript, and the requests of schemathesis.
package generated
