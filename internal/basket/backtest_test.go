package basket

import (
	"math"
	"reflect"
	"testing"

	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
)

func TestBacktestScoresTheGivenLists(t *testing.T) {
	s := (&samples.Purchases{Items: make([]string, 3)}).Schema(1)
	l := NewLog(s)
	// Customer 1 has item 3. By popularity, the order is 1, 2, 3.
	for i, item := range []float64{3, 2, 2, 1, 1, 1} {
		l.Add(s, schemas.Row{float64(i + 1), 1, item, 0}, Train)
	}
	r := NewRecommender(Fit(l), l, Options{Local: true, Repeats: true})
	// Item 3 is not new, so it gains nothing in the second list. No baseline can find item 9.
	_, o, ok := r.Backtest(Later{1, []string{"3", "9"}, nil},
		[]string{"1", "3", ""}, []string{"3", "1", "9"})
	second := 1 / math.Log2(3)
	got := []float64{o.Served, o.Popular, o.BuyAgain, o.ServedNew, o.PopularNew}
	for i, want := range []float64{second / (1 + second), .5 / (1 + second), 1 / (1 + second), .5, 0} {
		if math.Abs(got[i]-want) > 1e-5 || !ok || !o.HasNew || !o.Short {
			t.Errorf("value %d of %+v, want %v", i, o, want)
		}
	}
	r.Repeats = false
	if _, _, ok := r.Backtest(Later{1, []string{"3"}, nil}, nil, nil); ok {
		t.Error("a basket of repeats is scored without Repeats")
	}
	l.Add(s, schemas.Row{1, 2, 1, 0}, Test)
	first := l.TakeTest()
	l.Add(s, schemas.Row{1, 2, 2, 0}, Test)
	again := l.TakeTest()
	if !reflect.DeepEqual(first, []Later{{1, []string{"1"}, nil}}) || again != nil {
		t.Errorf("a basket in two parts gives %v and %v", first, again)
	}
}
