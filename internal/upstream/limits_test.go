package upstream

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLimitOfEachServer(t *testing.T) {
	for name, c := range map[string]struct {
		path, body string
		want       Limit
	}{
		"llama-server": {"/v1/models", `{"data":[{"id":"a.gguf","meta":{"n_ctx":4096,"n_ctx_train":9999}}]}`, Limit{Tokens: 4096}},
		"alias":        {"/v1/models", `{"data":[{"id":"a"},{"id":"b","aliases":["m"],"meta":{"n_ctx":512}}]}`, Limit{Tokens: 512}},
		"vLLM":         {"/v1/models", `{"data":[{"id":"a","max_model_len":1},{"id":"m","max_model_len":8192}]}`, Limit{Tokens: 8192}},
		"LoRA":         {"/v1/models", `{"data":[{"id":"a","max_model_len":900},{"id":"m","parent":"a","max_model_len":null}]}`, Limit{Tokens: 900}},
		"Ollama":       {"/api/ps", `{"models":[{"name":"m:8b","context_length":1},{"name":"M:latest","context_length":2048}]}`, Limit{Tokens: 2048, Ollama: true}},
		"not loaded":   {"/api/ps", `{"models":[{"name":"other:latest","context_length":2048}]}`, Limit{Ollama: true}},
		"LiteLLM": {"/v1/model/info", `{"data":[{"model_name":"m","model_info":{"max_input_tokens":9000}},
			{"model_name":"m","model_info":{"max_input_tokens":7000}},{"model_name":"m","model_info":{"max_input_tokens":null}},
			{"model_name":"a","model_info":{"max_input_tokens":1}}]}`, Limit{Tokens: 7000}},
		"another": {"/v1/models", `{"data":[{"id":"a","max_model_len":512}]}`, Limit{}},
		"huge":    {"/v1/models", `{"data":[{"id":"m","max_model_len":9007199254740991}]}`, Limit{}},
		"no JSON": {"/v1/models", `<html>`, Limit{}},
	} {
		mux := http.NewServeMux()
		mux.HandleFunc("GET /behind"+c.path, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, c.body) })
		server := httptest.NewServer(mux)
		for protocol, root := range map[Protocol]string{OpenAI: "/behind/v1", Anthropic: "/behind"} {
			base, err := ParseBaseURL(server.URL + root)
			require.NoError(t, err)
			client := New(protocol, Config{BaseURL: base})
			require.Equal(t, c.want, client.lookUpLimit(t.Context(), "m").Limit, name)
			require.Zero(t, client.Limit(t.Context(), "m", "a,context-1m-2025-08-07"), name)
		}
		server.Close()
	}
}

// scriptedCache returns a cache whose lookups take a delay, and return the results in turn.
func scriptedCache(delay time.Duration, results ...statement) (*limitCache, *atomic.Int64) {
	calls := new(atomic.Int64)
	return &limitCache{lookUp: func(context.Context, string) statement {
		n := min(int(calls.Add(1)), len(results))
		time.Sleep(delay)
		return results[n-1]
	}}, calls
}

func TestOnlyTheFirstCallWaitsForALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 10 * time.Second
		cache, calls := scriptedCache(delay, statement{Limit: Limit{Tokens: 100}}, statement{notYet: true}, statement{Limit: Limit{Tokens: 200}})
		expect := func(tokens uint64, wait time.Duration) {
			t.Helper()
			began := time.Now()
			require.Equal(t, tokens, cache.get(t.Context(), "m", false).Tokens)
			require.Equal(t, wait, time.Since(began))
		}
		expect(0, limitWait)
		expect(0, 0)
		time.Sleep(delay)
		expect(100, 0)
		require.EqualValues(t, 1, calls.Load())
		for range 2 { // the first of these lookups fails
			time.Sleep(statedLife + 2*delay)
			expect(100, 0)
		}
		time.Sleep(2 * delay)
		expect(200, 0)
	})
}

func TestOneReplyRepeatsTheLookUp(t *testing.T) {
	unloaded := statement{Limit: Limit{Ollama: true}, notYet: true}
	for _, second := range []statement{{Limit: Limit{Tokens: 2048, Ollama: true}}, unloaded} {
		synctest.Test(t, func(t *testing.T) {
			cache, calls := scriptedCache(time.Millisecond, unloaded, second)
			require.Zero(t, cache.get(t.Context(), "m", false).Tokens)
			for range 3 {
				require.Equal(t, second.Limit, cache.get(t.Context(), "m", true))
			}
			synctest.Wait()
			require.EqualValues(t, 2, calls.Load())
		})
	}
}

func TestNamesOfModelsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache, calls := scriptedCache(time.Second, statement{})
		left, cancel := context.WithCancel(t.Context())
		cancel()
		for i := range modelsMax + 10 {
			cache.get(left, fmt.Sprint(i), false)
		}
		time.Sleep(time.Minute)
		require.EqualValues(t, lookUpsMax, calls.Load())
		require.EqualValues(t, modelsMax, cache.byModel.Size())
	})
}

func TestDropped(t *testing.T) {
	text := Text{Bytes: 40_000, Tokens: 10_000}
	require.True(t, text.Dropped(4999, 0))
	require.False(t, text.Dropped(5000, 0))
	require.False(t, text.Dropped(0, 4096), "no usage")
	require.True(t, text.Dropped(8000, 8192))
	require.False(t, text.Dropped(9000, 8192), "the limit is wrong")
	require.False(t, Text{Bytes: 400, Tokens: 100}.Dropped(7, 0))
	require.False(t, Text{Bytes: 15_000, Tokens: 10_000}.Dropped(3000, 0), "a script that our tokenizer splits into bytes")
}
