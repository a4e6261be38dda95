package masking

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

func TestUsedRowsOutlastRestarts(t *testing.T) {
	const statistics, evaluation = choirv1.RoundKind_ROUND_KIND_STATISTICS,
		choirv1.RoundKind_ROUND_KIND_EVALUATE
	dir := t.TempDir()
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what string
		rows RowRange
		want error
	}{
		{"at first", RowRange{"visits", evaluation, 0, 10}, nil},
		{"a concurrent job", RowRange{"visits", evaluation, 0, 12}, ErrRowsUsed},
		{"no range", RowRange{}, ErrRowsUsed},
		{"the other kind", RowRange{"visits", statistics, 0, 10}, nil},
		{"another table", RowRange{"orders", evaluation, 0, 10}, nil},
		{"later rows", RowRange{"visits", evaluation, 10, 12}, nil},
		{"damaged", RowRange{"visits", evaluation, 0, 14}, ErrDamaged},
	} {
		r, err := OpenRecords(dir, box, "shops", false)
		if err == nil {
			err = r.create()
		}
		if err == nil && c.want == ErrDamaged {
			err = os.WriteFile(r.rowsPath("visits", evaluation), []byte("x"), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := r.useRows(c.rows); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.what, err, c.want)
		}
	}
}
