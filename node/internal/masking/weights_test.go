package masking

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/job/weight"
	"choir.example/privacy/seal"
)

func TestWeightsOutlastRestartsAndSchemas(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	visits := WeightKey{"visits", "a"}
	for _, c := range []struct {
		what       string
		of         WeightKey
		rows, want int64
		atLeast    bool
	}{
		{"at first", visits, 513, 640, false},
		{"after an erasure", visits, 500, 640, false},
		{"a narrow schema", WeightKey{"visits", "narrow"}, 40, 48, false},
		{"a new schema", WeightKey{"visits", "b"}, 500, 640, false},
		{"another table", WeightKey{"orders", "c"}, 500, 512, false},
		{"a capped count", visits, 50, 640, true},
		{"the first again", visits, 499, 640, false},
		{"damaged", visits, 499, 512, false},
	} {
		if c.what == "damaged" {
			if err := os.WriteFile(filepath.Join(dir, Dir, weightsFile), []byte("x"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		r, err := OpenRecords(dir, box, "shops", false)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := r.Weigh(c.of, c.rows, c.atLeast); got != c.want || err != nil {
			t.Errorf("%s: %d rows weigh %d, want %d: %v", c.what, c.rows, got, c.want, err)
		}
	}
}

func TestABoundThatNoCapMeetsNamesHideAmong(t *testing.T) {
	t.Parallel()
	err := checkShare(weight.Sum{Own: 64, Peers: []uint64{64, 64}, Honest: 1}, .3)
	if err == nil || !strings.Contains(err.Error(), "hide_among: 4") {
		t.Errorf("%v, want hide_among: 4", err)
	}
}
