package catalogue

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

func TestPiecesKeepATitleAndItsWords(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	parts := []string{" ", " ", "a", "Vase", "'", "花", "瓶", "\uf900", "か", "\u3099", "\u0301",
		"Ａ", "%", "-", "7", "\xff"}
	x := New(nil)
	for range 2000 {
		title := ""
		for range rng.IntN(100) {
			title += parts[rng.IntN(len(parts))]
		}
		x.Put(Item{ID: "a", Title: title})
		want := appendWords(nil, title)
		slices.Sort(want)
		words := x.titles.words(new([maxWords]word), x.Slot("a"))
		if got, _ := x.Title("a"); got != title || !slices.Equal(words, slices.Compact(want)) {
			t.Fatalf("%q became %q with the words %v", title, got, words)
		}
	}
}

func liveBytes() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// The products are those of bench/catalogue.py, with a vocabulary in proportion.
func TestAProductTakesAtMost100Bytes(t *testing.T) {
	const products = 50_000
	rng := rand.New(rand.NewPCG(1, 0))
	before := liveBytes()
	x := New([]string{"brand", "category"})
	for n := range products {
		item := Item{ID: fmt.Sprintf("SKU%07d", n), Attributes: map[string][]string{
			"brand": {fmt.Sprint(rng.IntN(products / 50))}, "category": {fmt.Sprint(n % 100)}}}
		for range 5 {
			u := rng.Float64()
			item.Title += fmt.Sprintf("word%d ", 10_000+int(products/50*u*u*u))
		}
		x.Put(item)
	}
	used := liveBytes() - before
	if counted := float64(x.Bytes()); used > 100*products || counted < .9*used {
		t.Errorf("a product takes %.0f bytes, and Bytes counts %.0f", used/products,
			counted/products)
	}
}
