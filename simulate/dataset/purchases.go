package dataset

import (
	"cmp"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
)

// loadPurchases loads the built-in web shop purchases, for predicting what each customer buys next.
func loadPurchases(_ *Loader, s DataSettings, _ uint64) (*Dataset, error) {
	length := cmp.Or(s.Length, 20)
	if err := setting.CheckRange("length", float64(length), 1, 1024); err != nil {
		return nil, err
	}
	p, err := samples.ReadPurchases()
	if err != nil {
		return nil, err
	}
	var h *datasets.Histories
	switch s.Next {
	case "", "item":
		h = p.NextItem()
	case "visit":
		h = p.NextVisit()
	default:
		return nil, setting.Errorf("next", " is %.40q; expected item or visit", s.Next)
	}
	d := &Dataset{Train: h.Windows(length), Schema: p.Schema(length), Natural: "customer",
		Columns: map[string][]int32{"customer": perWindow(h, h.User)}, Tables: []int{h.MaxItem + 1}}
	d.Test, d.TestHas = h.Queries(length, !s.Validate)
	d.Statistics, err = schemas.NewStatistics(d.Schema, []int64{int64(d.Train.Len())})
	return d, err
}

// perWindow converts a list with one value per customer to a list with one value per training
// example. Each example gets the value of its customer.
func perWindow(h *datasets.Histories, values []int32) (all []int32) {
	for u, items := range h.Train {
		all = append(all, slices.Repeat(values[u:u+1], len(items)-1)...)
	}
	return all
}
