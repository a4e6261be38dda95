package dp

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"testing"
)

// An account agrees with a naive array of days, including after a round trip through JSON.
func TestAccountAgainstArray(t *testing.T) {
	prices := []Price{Gaussian(9, 1), Gaussian(2, .05), Gaussian(20, 1)}
	limit := Budget(2, 1e-5)
	order := NewFilter(&limit).order(&Price{})
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		var a Account
		var days [40]Price
		for range 30 {
			w, p, n := Window{From: Day(r.IntN(30))}, prices[r.IntN(3)], r.Int64N(4)
			w.To = w.From + 1 + Day(r.IntN(8))
			if r.IntN(8) == 0 {
				w = Window{}
			}
			fits := true
			for d := range days {
				if w.Holds(Day(d)) {
					days[d] = days[d].Add(p.Times(n))
					fits = fits && days[d][order] <= limit[order]
				}
			}
			if got := a.Affords(w, p.Times(n), limit); got != fits {
				t.Fatalf("seed %d: affords %v in %v, want %v", seed, got, w, fits)
			}
			before := a
			if a = a.Pay(w, p, n); !reflect.DeepEqual(before.Max(a), a) {
				t.Fatalf("seed %d: the maximum of two states is not the later", seed)
			}
		}
		var read Account
		text, _ := json.Marshal(a)
		if err := json.Unmarshal(text, &read); err != nil || !reflect.DeepEqual(read, a) {
			t.Fatalf("seed %d: JSON changes the account: %v", seed, err)
		}
		most, twice := 0.0, a.Add(a)
		for d, want := range days {
			if a.On(Day(d)) != want || twice.On(Day(d)) != want.Times(2) {
				t.Fatalf("seed %d: day %d differs", seed, d)
			}
			most = max(most, want.Epsilon(1e-5))
		}
		if got := a.Epsilon(1e-5); got != most {
			t.Errorf("seed %d: epsilon %v, want %v", seed, got, most)
		}
	}
}

func TestDailyJobTakesNoMoreRoomOverYears(t *testing.T) {
	var a Account
	p := Gaussian(30, 1)
	for d := Day(20000); d < 20000+3650; d++ {
		a = a.Pay(Window{d - 30, d}, p, 1)
	}
	if text, _ := json.Marshal(a); len(text) > 2500 || a.On(21000) != p.Times(30) {
		t.Errorf("ten years take %d bytes, and a day has paid %v", len(text), a.On(21000)[0]/p[0])
	}
}

func TestInvalidChargesAreNeverFree(t *testing.T) {
	p, limit := Gaussian(30, 1), Budget(8, 1e-5)
	if a := (Account{}).Pay(Window{9, 3}, p, 1); a.On(5) != p || a.On(50000) != p {
		t.Error("a window that ends before it begins does not charge all days")
	}
	if (Account{}).Pay(Window{3, 9}, p, -1).Affords(Window{8, 20}, Price{}, limit) {
		t.Error("a negative count leaves room")
	}
	for _, text := range []string{"[1]", "[1,2]", "[1,-2,1,0]", "[5,1,-1,0]", "[5,1,0,0]",
		"[5,1,1,1,1,0]", "[2147483647,1,1,0]", "{}"} {
		if json.Unmarshal([]byte(text), new(Counts)) == nil {
			t.Errorf("counts %s are accepted", text)
		}
	}
}
