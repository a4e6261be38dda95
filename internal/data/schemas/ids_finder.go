package schemas

import "strings"

// itemFinder looks up the items in one request's histories. It scans the column's ids for the few
// items of a usual request, and builds an index once that is cheaper. Its work is therefore linear
// in the size of the request.
type itemFinder struct {
	label *Column
	scans int
	index *Catalogue
}

// scansPerIndex is roughly what an index costs, in scans of the ids.
const scansPerIndex = 256

// useIndex reports whether to use the index, instead of the given number of further scans.
func (f *itemFinder) useIndex(scans int) bool {
	f.scans += scans
	if f.index == nil && f.scans > scansPerIndex && !f.label.Hashed {
		f.index = NewCatalogue(f.label)
	}
	return f.index != nil
}

// phrasesIn returns the names of several words that a text may contain.
func (f *itemFinder) phrasesIn(text string) phrases {
	if f.useIndex(1 + len(text)/16) {
		return f.index.phrases
	}
	return f.label.phrases(func(name string) bool { return strings.Contains(text, name) })
}

// idOf is like Column.idOf.
func (f *itemFinder) idOf(name string) (float64, error) {
	if !f.useIndex(1) {
		return f.label.idOf(name)
	}
	if id, known := f.index.id(name); known {
		return id, nil
	}
	return 0, f.label.notListed(name)
}
