package httpd

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestSchemasSuitGenerators looks for schemas whose generated types reject valid values. The turns
// of e2e/generated use only a few of the types.
func TestSchemasSuitGenerators(t *testing.T) {
	text, err := os.ReadFile("openapi.json")
	require.NoError(t, err)
	var document any
	require.NoError(t, json.Unmarshal(text, &document))

	var visit func(path string, value any)
	visit = func(path string, value any) {
		list, _ := value.([]any)
		for i, element := range list {
			visit(fmt.Sprint(path, "/", i), element)
		}
		schema, _ := value.(map[string]any)
		for name, field := range schema {
			visit(path+"/"+name, field)
		}
		has := func(keyword string) bool { return schema[keyword] != nil }
		if schema["type"] == "object" {
			isDescribed := slices.ContainsFunc([]string{"properties", "additionalProperties", "oneOf", "anyOf"}, has)
			assert.True(t, isDescribed, "%s: openapi-typescript accepts only an empty object; add additionalProperties", path)
		}
		properties, _ := schema["properties"].(map[string]any)
		for name, property := range properties {
			keywords, _ := property.(map[string]any)
			assert.Nil(t, keywords["default"], "%s: openapi-typescript would require %s; state its default in the description", path, name)
		}
	}
	visit("", document)
}
