package consolepages

import (
	"net/http"
	"strconv"
)

// The numbers of rows on one page.
const (
	pageRows    = 100 // a table of details
	listRows    = 25  // a page's main list
	sectionRows = 10  // one of several lists
)

// pager is the position of one page in a long list, with links to the pages before and after it.
type pager struct {
	From, To, Of uint64 // the page shows rows From+1 through To; `Of` is the list's total length
	Back, On     string // links to the previous and next page; empty if there is none
}

// pageOf returns the requested page of a list of n rows. The "from" query parameter is the number
// of rows to skip; an invalid value means 0.
func pageOf(r *http.Request, n uint64) pager { return pageBy(r, "from", pageRows, int(n)) }

// pageBy is like pageOf, but takes the query parameter and page size, so that one web page can hold
// several lists.
func pageBy(r *http.Request, parameter string, rows uint64, length int) pager {
	n := uint64(length)
	from, err := strconv.ParseUint(r.URL.Query().Get(parameter), 10, 64)
	if err != nil || from >= n {
		from = 0
	}
	p := pager{From: from, To: min(from+rows, n), Of: n}
	link := func(from uint64) string { return linkWith(r, parameter, from) }
	if from > 0 {
		p.Back = link(from - min(from, rows))
	}
	if p.To < n {
		p.On = link(p.To)
	}
	return p
}

// linkWith returns a link to the requested page with one parameter changed. It keeps the filters
// and the positions in other lists.
func linkWith(r *http.Request, parameter string, value uint64) string {
	q := r.URL.Query()
	q.Set(parameter, strconv.FormatUint(value, 10))
	return "?" + q.Encode()
}

// pageSlice returns the rows of the page.
func pageSlice[T any](p pager, rows []T) []T { return rows[p.From:p.To] }

// First returns the number of the page's first row, counted from 1.
func (p pager) First() uint64 { return p.From + 1 }
