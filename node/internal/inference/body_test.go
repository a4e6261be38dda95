package inference

import (
	"bytes"
	"compress/gzip"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
)

// The size limit applies to the decompressed body. A body that does not match its declared encoding
// is rejected.
func TestBodiesAreBounded(t *testing.T) {
	tier.Long.Require(t)
	s, _ := toyServer(t)
	packed := func(text string) string {
		var b bytes.Buffer
		z := gzip.NewWriter(&b)
		_, _ = z.Write([]byte(text)) // writing to memory cannot fail
		_ = z.Close()
		return b.String()
	}
	full := nodetest.Request + strings.Repeat(" ", MaxBody-len(nodetest.Request))
	for name, c := range map[string]struct {
		body string
		code int
	}{
		"as large as may be": {packed(full), 200},
		"a byte larger":      {packed(full + " "), 413},
		"several times that": {packed(strings.Repeat(" ", 4*MaxBody)), 413},
		"cut":                {packed(nodetest.Request)[:100], 400},
		"not compressed":     {nodetest.Request, 400},
		"nothing":            {"", 400},
	} {
		if w := ask(s.handler(), "POST", inferPath, c.body,
			setHeader("Content-Encoding", "gzip")); w.Code != c.code {
			t.Errorf("%s: %d %s, want %d", name, w.Code, w.Body, c.code)
		}
	}
}
