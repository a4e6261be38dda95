package internal_test

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"choir.example/internal/data/timeline"
)

func TestLoadEqualsAdd(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ events, entities, estimate int }{
		{0, 1, 10}, {1, 1, 1}, {500, 1, 500}, {500, 30, 500}, {500, 30, 0}, {500, 2000, 900},
	} {
		add := func(x *timeline.Index[int], seed uint64) {
			rng := rand.New(rand.NewPCG(seed, 0))
			for range c.events {
				x.Add(float64(rng.IntN(c.entities)), rng.Int())
			}
		}
		want, got := timeline.New[int](), timeline.New[int]()
		add(want, 1)
		got.Load(c.estimate, func() { add(got, 1) })
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%+v: the loaded index differs", c)
		}
		// A change of one entity must not reach its neighbours in the shared allocation.
		for _, x := range []*timeline.Index[int]{want, got} {
			for entity := 0; entity < c.entities; entity += 2 {
				x.Delete(float64(entity), 0, func(e int) bool { return e%5 == 0 })
			}
			add(x, 2)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%+v: the loaded index differs after changes", c)
		}
	}
}
