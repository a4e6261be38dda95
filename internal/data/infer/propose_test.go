package infer

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

func TestProposalsCountVisitors(t *testing.T) {
	table := &schemas.Schema{Label: "item", Columns: []schemas.Column{
		{Name: "item", Kind: schemas.Category, Shareable: true,
			Categories: strings.Fields("guests mixed few regular signin")},
		{Name: "customer", Kind: schemas.ID, Owner: true},
		{Name: "session", Kind: schemas.Key, Session: true}}}
	rows := func(each func(schemas.Row)) error {
		add := func(item int, customer float64, session int) {
			each(schemas.Row{float64(item), customer, float64(100*item + session), 1})
		}
		for i := range 10 {
			guest := math.NaN()
			add(0, guest, i)
			add(1, []float64{guest, float64(i)}[i%2], i)
			add(2, guest, i%9)
			add(3, 50, i)    // ten sessions of one customer
			add(4, guest, i) // the same, with the item before each sign-in
			each(schemas.Row{math.NaN(), 51, float64(400 + i), 1})
		}
		return nil
	}
	proposed, _ := ToPropose(table, &schemas.Schema{}, []string{"item"}, rows)
	if want := []string{"guests", "mixed"}; !slices.Equal(proposed["item"], want) {
		t.Errorf("proposed %v, want %v", proposed, want)
	}
}

func TestProposalsReachBeyondAJobsList(t *testing.T) {
	var items []string
	for i := range schemas.MaxNames + 10 {
		items = append(items, fmt.Sprint("SKU-", i))
	}
	items[7] = schemas.Placeholder(0)
	withItems := func(items []string) *schemas.Schema {
		return &schemas.Schema{Label: "item", Columns: []schemas.Column{
			{Name: "item", Kind: schemas.ID, Shareable: true, Categories: items},
			{Name: "customer", Kind: schemas.ID, Owner: true}}}
	}
	rows := func(each func(schemas.Row)) error {
		for i := range items {
			each(schemas.Row{float64(i + 1), 1})
		}
		for customer := range 20 {
			each(schemas.Row{float64(len(items)), float64(customer)})
		}
		return nil
	}
	proposed, _ := ToPropose(withItems(items), withItems(items[:5]), []string{"item"}, rows)
	if want := items[len(items)-1:]; !slices.Equal(proposed["item"], want) {
		t.Errorf("proposed %v, want %v", proposed, want)
	}
}
