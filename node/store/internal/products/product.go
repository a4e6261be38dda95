package products

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/basket/catalogue"
	"choir.example/internal/data/productfile"
	"choir.example/internal/encoding/canon"
)

// product is a stored product, or a row of a file. Stored products have no line, and are
// productfile.Unstated unless they are unavailable.
type product struct {
	productfile.Row
	// listed is false for an item of which the catalogue knows only that it is unavailable.
	listed bool
	// withdrawn is true if the product is unavailable only because a replacing file lacked it.
	withdrawn bool
}

func (p *product) isUnavailable() bool {
	return max(p.Availability, p.Publication) == productfile.Unavailable
}

// exists reports whether there is anything to store.
func (p *product) exists() bool { return p.listed || p.isUnavailable() }

// unlist forgets all but the availability that a file has stated.
func (p *product) unlist() {
	soldOut := p.Availability == productfile.Unavailable && !p.withdrawn
	*p = product{Row: productfile.Row{ID: p.ID, Publication: p.Publication}}
	p.setUnavailable(soldOut)
}

// withdraw removes a listed product, and keeps it unavailable until a file lists it again.
// Otherwise its events would keep recommending it.
func (p *product) withdraw() {
	if !p.listed {
		return
	}
	p.unlist()
	p.withdrawn = p.Availability != productfile.Unavailable
	p.Availability = productfile.Unavailable
}

func (p *product) setUnavailable(unavailable bool) {
	p.withdrawn = false
	p.Availability = productfile.Unstated
	if unavailable {
		p.Availability = productfile.Unavailable
	}
}

// update replaces what a file's row states.
func (p *product) update(row productfile.Row) {
	if p.withdrawn {
		p.setUnavailable(false)
	}
	p.listed = true
	if row.HasTitle {
		p.Title = row.Title
	}
	if row.Availability != productfile.Unstated {
		p.setUnavailable(row.Availability == productfile.Unavailable)
	}
	switch row.Publication {
	case productfile.Available:
		p.Publication = productfile.Unstated
	case productfile.Unavailable:
		p.Publication = productfile.Unavailable
	}
	for _, a := range row.Attributes {
		*p.valuesOf(a.Name) = a.Values
	}
	p.Attributes = slices.DeleteFunc(p.Attributes,
		func(a productfile.Attribute) bool { return len(a.Values) == 0 })
}

// addVariant combines another row of the same product with p.
func (p *product) addVariant(row productfile.Row) error {
	p.Title = cmp.Or(p.Title, row.Title)
	p.HasTitle = p.HasTitle || row.HasTitle
	if p.Availability == productfile.Unstated || row.Availability == productfile.Available {
		p.Availability = row.Availability
	}
	if p.Publication == productfile.Unstated || row.Publication == productfile.Available {
		p.Publication = row.Publication
	}
	for _, a := range row.Attributes {
		values := p.valuesOf(a.Name)
		*values = slices.Compact(slices.Sorted(slices.Values(append(*values, a.Values...))))
		if len(*values) > productfile.MaxValues {
			return fmt.Errorf("the variants have more than %d values of %s", productfile.MaxValues,
				a.Name)
		}
	}
	return nil
}

// valuesOf returns the values of an attribute, which it adds if necessary.
func (p *product) valuesOf(name string) *[]string {
	at, found := slices.BinarySearchFunc(p.Attributes, name,
		func(a productfile.Attribute, name string) int { return cmp.Compare(a.Name, name) })
	if !found {
		p.Attributes = slices.Insert(p.Attributes, at, productfile.Attribute{Name: name})
	}
	return &p.Attributes[at].Values
}

func (p *product) item() catalogue.Item {
	item := catalogue.Item{ID: p.ID, Title: p.Title, Unavailable: p.isUnavailable(),
		Attributes: make(map[string][]string, len(p.Attributes))}
	for _, a := range p.Attributes {
		item.Attributes[a.Name] = a.Values
	}
	return item
}

// entry is an encoded product. Most entries of a shard are copied without being decoded.
type entry struct {
	id, body []byte
}

func (p *product) encode() entry {
	var w canon.Writer
	w.Bool(p.listed)
	w.Uint(uint64(p.Availability))
	w.Uint(uint64(p.Publication))
	w.Bool(p.withdrawn)
	w.Uint(uint64(p.Line))
	w.Bool(p.HasTitle)
	w.String(p.Title)
	w.Uint(uint64(len(p.Attributes)))
	for _, a := range p.Attributes {
		w.String(a.Name)
		w.Uint(uint64(len(a.Values)))
		for _, value := range a.Values {
			w.String(value)
		}
	}
	return entry{[]byte(p.ID), w.Buf}
}

// state decodes only whether the product is listed, and whether it is unavailable.
func (e entry) state() (listed, unavailable bool) {
	r := canon.NewReader(e.body)
	listed = r.Bool()
	availability := productfile.Availability(r.Uint())
	publication := productfile.Availability(r.Uint())
	return listed, max(availability, publication) == productfile.Unavailable
}

// decode returns the product. An entry without a body yields one that does not exist.
func (e entry) decode() (product, error) {
	p := product{Row: productfile.Row{ID: string(e.id)}}
	if e.body == nil {
		return p, nil
	}
	r := canon.NewReader(e.body)
	p.listed = r.Bool()
	p.Availability = productfile.Availability(r.Uint())
	p.Publication = productfile.Availability(r.Uint())
	p.withdrawn = r.Bool()
	p.Line = int(r.Uint())
	p.HasTitle = r.Bool()
	p.Title = r.String()
	for range r.Len(1) {
		a := productfile.Attribute{Name: r.String()}
		for range r.Len(1) {
			a.Values = append(a.Values, r.String())
		}
		p.Attributes = append(p.Attributes, a)
	}
	return p, r.Close()
}
