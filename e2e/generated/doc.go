// Package generated takes a turn with clients that oapi-codegen and openapi-typescript generate,
// with their defaults, from the server's OpenAPI document.
package generated
