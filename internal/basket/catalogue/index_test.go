package catalogue

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func all(Slot) bool { return true }

func TestIndexEqualsAMapAfterManyChanges(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	x, want := New([]string{"tag"}), map[string]Item{}
	for range 20_000 {
		item := Item{ID: fmt.Sprint(rng.IntN(300)), Unavailable: rng.IntN(4) == 0,
			Title: strings.Repeat(fmt.Sprint("w", rng.IntN(9), " "), rng.IntN(100)),
			Attributes: map[string][]string{
				"tag": {fmt.Sprint(rng.IntN(5)), fmt.Sprint(rng.IntN(5))}}}
		x.Put(item)
		want[item.ID] = item
		if rng.IntN(5) == 0 {
			x.Remove(item.ID)
			delete(want, item.ID)
		}
	}
	filter, _ := x.Filter([]Condition{{"tag", []string{"1", "2", "9"}, false},
		{"tag", []string{"3"}, true}})
	m := x.Matcher(filter)
	found := slices.Collect(m.All)
	for n := range 301 {
		id := fmt.Sprint(n)
		item, listed := want[id]
		tags := strings.Join(item.Attributes["tag"], "")
		passes := !item.Unavailable && strings.ContainsAny(tags, "12") &&
			!strings.Contains(tags, "3")
		title, ok := x.Title(id)
		if ok != listed || title != item.Title || x.Unavailable(id) != item.Unavailable ||
			m.Passes(x.Slot(id)) != passes || slices.Contains(found, x.Slot(id)) != passes {
			t.Errorf("item %s differs from %+v", id, item)
		}
	}
	// All titles together had 3 MB.
	if x.Len() != len(want) || x.Bytes() > 200_000 {
		t.Errorf("%d items take %d bytes, want %d items", x.Len(), x.Bytes(), len(want))
	}
}

func TestUnknownAttributeNamesTheKnownOnes(t *testing.T) {
	_, err := New([]string{"category", "brand"}).Filter([]Condition{{Attribute: "colour"}})
	if err == nil || !strings.Contains(err.Error(), `"colour"; it has category, brand`) {
		t.Errorf("the error is %v", err)
	}
}

func TestSimilarIsTheCosineOfCurrentTitles(t *testing.T) {
	x := New(nil)
	x.Put(Item{ID: "c", Title: "red lamp"})
	x.Put(Item{ID: "a", Title: "Red vase"})
	x.Put(Item{ID: "b", Title: "ＶＡＳＥ"})
	x.Put(Item{ID: "c", Title: "lamp"})
	// Of three items, one has "red" and two have "vase".
	red, vase := 1+math.Log(4.0/2), 1+math.Log(4.0/3)
	got := x.Similar(x.Slot("a"), all)
	if len(got) != 1 || x.ID(got[0].Slot) != "b" ||
		math.Abs(float64(got[0].Cosine)-vase/math.Hypot(red, vase)) > 1e-6 {
		t.Errorf("the matches are %v", got)
	}
}

func TestSimilarFindsAnOldItemByARareWord(t *testing.T) {
	x := New(nil)
	x.Put(Item{ID: "old", Title: "glass vase Murano"})
	for n := range 5000 {
		x.Put(Item{ID: fmt.Sprint(n), Title: "glass vase"})
	}
	x.Put(Item{ID: "given", Title: "Murano glass vase"})
	got := x.Similar(x.Slot("given"), all)
	if len(got) != maxMatches || x.ID(got[0].Slot) != "old" {
		t.Errorf("the matches are %v", got)
	}
}
