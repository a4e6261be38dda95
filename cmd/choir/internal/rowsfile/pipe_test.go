package rowsfile

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestAPipeThatWasCutOffIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		"a,b\n1,2\n": "", "a,b\r1,2\r": "", "\xff\xfea\x00\n\x00": "", `{"a":1}`: "", `[{"a":1}]`: "",
		"\x1f\x8b\x08": "", "": "empty", "a,b\n1,2": "middle of a line", `[{"a":1}`: "middle of a line",
		"a,b\n1,2\nfailed": "middle of a line",
	} {
		p := newPipe(t.Context(), iotest.OneByteReader(strings.NewReader(text)))
		got, err := io.ReadAll(p)
		if string(got) != text || (err == nil) != (want == "") || err != PipeError(p) ||
			err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q gives %q, %v, want %q", text, got, err, want)
		}
	}
}

func TestASilentPipeCanBeInterrupted(t *testing.T) {
	silent, exporter := io.Pipe()
	defer exporter.Close()
	ctx, cancel := context.WithCancel(t.Context())
	p := newPipe(ctx, silent)
	cancel()
	if _, err := io.ReadAll(p); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
