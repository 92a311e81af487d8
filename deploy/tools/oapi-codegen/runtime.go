// Package oapicodegen keeps the library of generated clients in go.mod.
package oapicodegen

import _ "github.com/oapi-codegen/runtime" // imported by the generated client
