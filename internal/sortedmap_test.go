package internal_test

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"reflect"
	"strconv"
	"testing"

	"choir.example/internal/sortedmap"
)

func TestAgreesWithAGoMap(t *testing.T) {
	rng, want := rand.New(rand.NewPCG(1, 0)), map[string]int{}
	var m sortedmap.Map[int]
	for i := range 1000 {
		key, old, before := strconv.Itoa(rng.IntN(60)), m, maps.Clone(want)
		added := rng.IntN(3) > 0
		if added {
			m, want[key] = m.With(key, i), i
		} else {
			m = m.Without(key)
			delete(want, key)
		}
		if got, ok := m.Get(key); got != want[key] || ok != added || m.Len() != len(want) ||
			!maps.Equal(maps.Collect(m.All()), want) || !maps.Equal(maps.Collect(old.All()), before) {
			t.Fatalf("step %d: the new or the old map is wrong", i)
		}
		var read sortedmap.Map[int]
		b, _ := json.Marshal(m)
		if err := json.Unmarshal(b, &read); err != nil || !reflect.DeepEqual(read, m) {
			t.Fatalf("step %d: the map differs after decoding: %v", i, err)
		}
		last := ""
		for key := range m.All() {
			if key <= last {
				t.Fatalf("%s follows %s", key, last)
			}
			last = key
		}
	}
}
