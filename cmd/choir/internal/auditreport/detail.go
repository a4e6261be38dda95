package auditreport

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/present/format"
	"choir.example/internal/present/oversight"
)

// mostBytes is the size of the largest page.
const mostBytes = 1_000_000

var errTooLong = errors.New("the page is too long; narrow the period, or use -o json")

// sheet is a page being written. It refuses to grow past mostBytes.
type sheet struct{ b bytes.Buffer }

func (s *sheet) Write(p []byte) (int, error) {
	s.b.Write(format.ShowBidi(p))
	if s.b.Len() > mostBytes {
		return 0, errTooLong
	}
	return len(p), nil
}

// detail scales the length of all lists on a page. HTML halves it until the page fits.
type detail int

const fullDetail detail = 4096

// An excerpt is a part of a list. The page says how much is missing.
type excerpt[T any] struct {
	Rows    []T
	Missing int
}

func newest[T any](all []T, n detail) excerpt[T] {
	missing := max(0, len(all)-int(n))
	return excerpt[T]{all[missing:], missing}
}

func (d detail) jobs(all []*Job) excerpt[*Job] { return newest(all, d) }

func (d detail) events(all []Event) excerpt[Event] { return newest(all, 8*d) }

func (d detail) acts(all []oversight.Act) excerpt[oversight.Act] { return newest(all, 8*d) }

func (d detail) names(all []string) string { return oversight.Some(all, 8*int(d)) }

func (d detail) outstanding(o oversight.Order) string {
	return oversight.Some(o.Outstanding, 8*int(d))
}

func advice(orders []oversight.Order) []string { return oversight.Advice(orders...) }

// orders puts open orders last, so that finished ones are left out first.
func (d detail) orders(all []oversight.Order) excerpt[oversight.Order] {
	return newest(slices.SortedStableFunc(slices.Values(all), func(a, b oversight.Order) int {
		return min(len(a.Outstanding), 1) - min(len(b.Outstanding), 1)
	}), 8*d)
}

// nodes leaves out those that have spent least.
func (d detail) nodes(all []Node) excerpt[Node] {
	e := newest(slices.SortedStableFunc(slices.Values(all),
		func(a, b Node) int { return cmp.Compare(a.Epsilon, b.Epsilon) }), 32*d)
	slices.SortFunc(e.Rows, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	return e
}

func (d detail) periods(n Node) []oversight.Period {
	return oversight.Merge(n.Periods, max(1, int(d)/4))
}

// A span sums up consecutive attempts of a job.
type span struct {
	Rounds, Days, States, Sent string
	Epsilon                    float64
}

// spans sums up a job's attempts. It returns nil if the page has room for each of them.
func (d detail) spans(j *Job) (spans []span) {
	if len(j.Rounds) <= int(d) {
		return nil
	}
	n := min(int(d), 100)
	for run := range slices.Chunk(j.Rounds, (len(j.Rounds)+n-1)/n) {
		spans = append(spans, spanOf(run))
	}
	return spans
}

func spanOf(run []*Round) (s span) {
	first, last := run[0], run[len(run)-1]
	states, fewest, most := map[string]int{}, len(first.Sent), 0
	for _, r := range run {
		if r.Masking != nil {
			states[r.Masking.State(r.State)]++
		} else {
			states[r.State]++
		}
		fewest, most = min(fewest, len(r.Sent)), max(most, len(r.Sent))
		s.Epsilon = max(s.Epsilon, r.most)
	}
	var counts []string
	for _, state := range slices.Sorted(maps.Keys(states)) {
		counts = append(counts, fmt.Sprintf("%d %s", states[state], state))
	}
	s.Rounds, s.States = between(first.Round, last.Round), strings.Join(counts, ", ")
	s.Days = between(cmp.Or(first.Day, "undated"), cmp.Or(last.Day, "undated"))
	s.Sent = between(fewest, most)
	return s
}

func between[T comparable](from, to T) string {
	if from == to {
		return fmt.Sprint(from)
	}
	return fmt.Sprint(from, " to ", to)
}

// participants names the nodes that took part in a job, each with its number of attempts.
func (d detail) participants(j *Job) string {
	sent := map[string]int{}
	for _, r := range j.Rounds {
		for _, node := range r.Sent {
			sent[node]++
		}
	}
	var all []string
	for _, node := range slices.Sorted(maps.Keys(sent)) {
		all = append(all, fmt.Sprintf("%s (%d)", node, sent[node]))
	}
	return d.names(all)
}
