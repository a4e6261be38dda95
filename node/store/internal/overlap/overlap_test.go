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
		for i, value := range rows {
			h := rand.NewPCG(value, 7)
			if err := f.Add(side-1, Hash{h.Uint64(), h.Uint64()}, uint64(100*side+i)); err != nil {
				t.Fatal(err)
			}
		}
	}
	return f
}

func judged(t *testing.T, file, imported []uint64) Verdict {
	verdicts, err := finder(t, file, imported).Judge()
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

func TestEachRowIsPairedOnce(t *testing.T) {
	f := finder(t, []uint64{1, 2, 2, 3}, []uint64{3}, []uint64{2, 9}, []uint64{1, 2, 2})
	var files, imported []uint64
	left, err := f.Pairs([]bool{false, true, true}, func(a, b uint64) error {
		files, imported = append(files, a), append(imported, b/100)
		return nil
	})
	slices.Sort(files)
	slices.Sort(imported)
	if err != nil || left != 1 || !slices.Equal(files, []uint64{0, 1, 2}) ||
		!slices.Equal(imported, []uint64{2, 3, 3}) {
		t.Errorf("rows %v with rows of %v, and %d left: %v", files, imported, left, err)
	}
}
