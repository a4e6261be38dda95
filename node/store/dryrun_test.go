package store

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

// A dry run with a different schema reads from a slow pipe while rows arrive over HTTP.
func TestADryRunStopsNoWriter(t *testing.T) {
	t.Parallel()
	f := newForgetful(t)
	first := growingStore(t).Schema()
	s, err := f.SetSchema("", first)
	must(t, err)
	_, err = s.Import(t.Context(), strings.NewReader("kind,n,y\nshoes,1,no\n"), Source{Name: "a"})
	must(t, err)
	for _, name := range []string{"shop", "other"} {
		next := growingStore(t, schemas.Column{Name: "m", Kind: schemas.Numeric, Max: 9}).Schema()
		pipe, exporter := io.Pipe()
		go func() {
			_, err := io.WriteString(exporter, "kind,n,y,m\n") // this returns once the dry run is reading
			if err == nil {
				_, err = f.SetSchema("", first)
			}
			if err == nil {
				_, err = s.Append(t.Context(), strings.NewReader("kind,n,y\nshoes,2,no\n"),
					Source{}, name)
			}
			if err == nil {
				_, err = io.WriteString(exporter, "skis,1,no,5\n")
			}
			exporter.CloseWithError(err)
		}()
		done, err := f.DryRun(t.Context(), name, next, pipe, nil, Source{Name: "b"})
		if err != nil || done.Added != 1 || len(done.Grown) != 1 {
			t.Errorf("%s: %+v, %v", name, done, err)
		}
	}
	left, _ := filepath.Glob(filepath.Join(f.dir, TablesDir, "*"))
	wantGrown(t, s, "[shoes] [shoes=1 shoes=2 shoes=2]")
	if len(left) > 0 || len(s.Schema().Columns) != 3 {
		t.Errorf("left: %v; %+v", left, s.Schema())
	}
}
