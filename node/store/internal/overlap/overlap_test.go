package overlap

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// draw samples rows from a population with the given number of distinct values, in which low values
// are more frequent.
func draw(chance *rand.Rand, rows int, values uint64) (all []uint64) {
	for range rows {
		all = append(all, min(chance.Uint64N(values), chance.Uint64N(values)))
	}
	return all
}

func finder(t *testing.T, file []uint64, imports ...[]uint64) *Finder {
	f := New(t.TempDir(), len(imports))
	t.Cleanup(f.Close)
	for side, rows := range append([][]uint64{file}, imports...) {
		for _, value := range rows {
			h := rand.NewPCG(value, 7)
			if err := f.Add(side-1, Hash{h.Uint64(), h.Uint64()}); err != nil {
				t.Fatal(err)
			}
		}
	}
	return f
}

func judged(t *testing.T, file, imported []uint64) Verdict {
	verdicts, err := finder(t, file, imported).Compare()
	if err != nil {
		t.Fatal(err)
	}
	return verdicts[0]
}

func TestOverlapsAreDistinguishedFromChance(t *testing.T) {
	for _, values := range []uint64{4, 50, 1000, 30_000, 1 << 60} {
		chance := rand.New(rand.NewPCG(1, values))
		rows := draw(chance, 2000, values)
		first, shuffled := rows[:1000], slices.Clone(rows[:1000])
		chance.Shuffle(1000, func(i, k int) { shuffled[i], shuffled[k] = shuffled[k], shuffled[i] })
		files := map[string][]uint64{"same start": rows[:1010], "sliding": rows[800:1800]}
		if values > 4 {
			files["other order"] = shuffled
		}
		for name, file := range files {
			if v := judged(t, file, first); !v.Overlaps || v.Equal < 200 {
				t.Errorf("%d values, %s: %+v", values, name, v)
			}
		}
		for _, n := range []int{1, 10, 100, 1000} {
			for range 3 {
				a, b := draw(chance, n, values), draw(chance, 1000, values)
				if judged(t, a, b).Overlaps || judged(t, b, a).Overlaps {
					t.Errorf("%d values: %d new rows overlap", values, n)
				}
				slices.Sort(a)
				slices.Sort(b)
				if judged(t, a, b).Overlaps {
					t.Errorf("%d values: %d new sorted rows overlap", values, n)
				}
			}
		}
	}
	if v := judged(t, []uint64{1, 2, 3, 4}, []uint64{1, 2, 3}); !v.Overlaps || v.Equal != 3 {
		t.Errorf("a tiny file with one more row: %+v", v)
	}
}

func TestAPartialOverlapOfCommonRowsIsAmbiguous(t *testing.T) {
	for values, ambiguous := range map[uint64]bool{4: true, 1000: true, 30_000: true,
		1 << 60: false} {
		rows := draw(rand.New(rand.NewPCG(1, values)), 2000, values)
		if v := judged(t, rows[500:1500], rows[:1000]); !v.Overlaps || v.Ambiguous != ambiguous {
			t.Errorf("%d values, a sliding window: %+v", values, v)
		}
		if v := judged(t, rows, rows[:1000]); !v.Overlaps || v.Ambiguous {
			t.Errorf("%d values, a cumulative export: %+v", values, v)
		}
	}
}
