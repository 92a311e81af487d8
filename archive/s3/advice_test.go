package s3

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/archive/conformance"
	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// answer is a Fault that refuses requests as AWS does.
func answer(status int, code, region string) testserver.Fault {
	return func(w http.ResponseWriter, r *http.Request, _ func()) bool {
		w.Header().Set("Content-Type", "application/xml")
		if region != "" {
			w.Header().Set("X-Amz-Bucket-Region", region)
		}
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>No.</Message></Error>", code)
		return true
	}
}

// TestRegion: without AWS_REGION the region is found by itself. With a wrong one, the error names
// the right one.
func TestRegion(t *testing.T) {
	suite.Need(t, suite.Archive)
	ctx := context.Background()
	abroad, err := testserver.StartS3In("eu-central-1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(abroad.Stop)
	gate := testserver.NewGate(t, abroad.Addr())
	for name, fault := range map[string]testserver.Fault{
		"refused": nil,
		"redirected": func(w http.ResponseWriter, r *http.Request, next func()) bool {
			if strings.Contains(r.Header.Get("Authorization"), "/eu-central-1/") {
				return false
			}
			return answer(http.StatusMovedPermanently, "PermanentRedirect", "eu-central-1")(w, r, next)
		},
	} {
		t.Run(name, func(t *testing.T) {
			gate.Set(fault)
			cfg := config(abroad.NewBucket(t))
			cfg.Endpoint = "http://" + gate.Addr()
			s := open(t, cfg)
			if err := s.Migrate(ctx); err != nil {
				t.Fatal(err)
			}
			if n, err := s.Put(ctx, []archive.Row{conformance.Row("a", 1)}); n != 1 || err != nil {
				t.Error(n, err)
			}
			cfg.Region = "us-west-2"
			err := open(t, cfg).Migrate(ctx)
			want := "AWS_REGION is us-west-2, but the bucket is in eu-central-1"
			if archive.Kind(err) != "denied" || !strings.Contains(err.Error(), want) {
				t.Error(err)
			}
		})
	}
}

// TestAdvice: the error of a start, which the log has, says what an operator has to change.
func TestAdvice(t *testing.T) {
	suite.Need(t, suite.Archive)
	gate := testserver.NewGate(t, server.Addr())
	cfg := config(server.NewBucket(t))
	cfg.Endpoint, cfg.Tries = "http://"+gate.Addr(), 1
	unconditional := func(w http.ResponseWriter, r *http.Request, next func()) bool {
		if r.Header.Get("If-None-Match")+r.Header.Get("If-Match") == "" {
			return false
		}
		return answer(http.StatusNotImplemented, "NotImplemented", "")(w, r, next)
	}
	for _, c := range []struct {
		fault      testserver.Fault
		kind, want string
	}{
		{answer(400, "ExpiredToken", ""), "denied", "the keys have expired"},
		{answer(400, "AuthorizationHeaderMalformed", ""), "denied", "set AWS_REGION"},
		{answer(403, "AccessDenied", ""), "denied", "get, put, delete and list"},
		{unconditional, "not_ready", "conditional writes"},
	} {
		gate.Set(c.fault)
		err := open(t, cfg).Migrate(context.Background())
		if archive.Kind(err) != c.kind || !strings.Contains(err.Error(), c.want) {
			t.Errorf("want %s, %q: %v", c.kind, c.want, err)
		}
	}
}

// TestWrongClock runs a client in a bubble, where it is the year 2000.
func TestWrongClock(t *testing.T) {
	cfg := config(server.NewBucket(t))
	synctest.Test(t, func(t *testing.T) {
		err := open(t, cfg).Migrate(context.Background())
		if archive.Kind(err) != "denied" || !strings.Contains(err.Error(), "clock") {
			t.Error(err)
		}
	})
}

// TestRenewedKeys: new keys in the credentials file count without a restart.
func TestRenewedKeys(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	write := func(secret string) {
		text := fmt.Sprintf("[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n",
			testserver.AccessKey, secret)
		if err := os.WriteFile(file+".new", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(file+".new", file); err != nil {
			t.Fatal(err)
		}
	}
	write("of-last-week")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	t.Setenv("AWS_PROFILE", "default")
	cfg := config(server.NewBucket(t))
	cfg.Access, cfg.Secret = "", ""
	s := open(t, cfg)
	if err := s.Migrate(context.Background()); archive.Kind(err) != "denied" {
		t.Fatal(err)
	}
	write(testserver.SecretKey)
	if err := s.Migrate(context.Background()); err != nil {
		t.Error(err)
	}
}
