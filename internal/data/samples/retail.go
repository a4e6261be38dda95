package samples

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
)

// OnlineRetail reads the purchases of a web shop (Chen, Sain and Guo 2012) from purchases.csv or
// purchases.csv.gz in dir. The columns customer, minute and item must hold non-negative integers.
// Customer and item ids are incremented so that they start at 1. The values of an optional country
// column are kept unchanged, and other columns are ignored. Purchases in the same minute stay in
// file order. Users with fewer than minItems items are omitted; minItems must be at least 3.
func OnlineRetail(dir string, minItems int) (*datasets.Histories, error) {
	if minItems < 3 {
		return nil, fmt.Errorf("the minimum history length is %d; expected at least 3, one item each "+
			"for training, validation and testing", minItems)
	}
	var h *datasets.Histories
	err := readMaybeGzip(dir, "purchases.csv", func(_ string, r io.Reader) error {
		all, countries, err := readPurchases(r)
		if err == nil {
			h, err = histories(all, minItems)
		}
		if err == nil && !countries {
			h.Country = nil
		}
		return err
	})
	return h, err
}

type purchase struct {
	user, item, country int32
	minute              float64
}

// readPurchases reads all purchases, and reports whether the file has a country column.
func readPurchases(r io.Reader) (all []purchase, countries bool, err error) {
	cr := csv.NewReader(r)
	cr.ReuseRecord = true
	header, err := cr.Read()
	if err != nil {
		return nil, false, fmt.Errorf("header: %w", err)
	}
	columns := []string{"customer", "item", "minute", "country"}
	if countries = slices.Contains(header, "country"); !countries {
		columns = columns[:3]
	}
	at := make([]int, len(columns))
	for i, name := range columns {
		if at[i] = slices.Index(header, name); at[i] < 0 {
			return nil, false, fmt.Errorf("line 1: the columns are %q; expected them to include %q",
				header, columns)
		}
	}
	for {
		fields, err := cr.Read()
		if errors.Is(err, io.EOF) {
			return all, countries, nil
		}
		if err != nil {
			return nil, false, err
		}
		var v [4]float64
		for i, name := range columns {
			err := schemas.ParseNumber(fields[at[i]], &v[i])
			if err != nil || !schemas.IsID(v[i], 0) || v[i] == schemas.MaxID {
				line, _ := cr.FieldPos(at[i])
				return nil, false, fmt.Errorf("line %d: column %s: %s is not an integer from 0 to %d", line,
					name, schemas.Quoted(fields[at[i]]), schemas.MaxID-1)
			}
		}
		all = append(all, purchase{int32(v[0]) + 1, int32(v[1]) + 1, int32(v[3]), v[2]})
	}
}

func histories(all []purchase, minItems int) (*datasets.Histories, error) {
	slices.SortStableFunc(all, func(a, b purchase) int {
		return cmp.Or(cmp.Compare(a.user, b.user), cmp.Compare(a.minute, b.minute))
	})
	h := &datasets.Histories{}
	for len(all) > 0 {
		n := slices.IndexFunc(all, func(p purchase) bool { return p.user != all[0].user })
		if n < 0 {
			n = len(all)
		}
		addUser(h, all[:n], minItems)
		all = all[n:]
	}
	if len(h.User) == 0 {
		return nil, fmt.Errorf("no user has at least %d items", minItems)
	}
	return h, nil
}

// addUser adds the purchases of one user.
func addUser(h *datasets.Histories, of []purchase, minItems int) {
	var items []int32
	seen := map[int32]bool{}
	for _, p := range of {
		h.MaxItem = max(h.MaxItem, int(p.item))
		if !seen[p.item] {
			seen[p.item] = true
			items = append(items, p.item)
		}
	}
	n := len(items)
	if n < minItems {
		return
	}
	h.MaxUser = max(h.MaxUser, int(of[0].user))
	h.User, h.Country = append(h.User, of[0].user), append(h.Country, of[0].country)
	h.Train = append(h.Train, items[:n-2:n-2])
	h.Validation, h.Test = append(h.Validation, items[n-2]), append(h.Test, items[n-1])
}
