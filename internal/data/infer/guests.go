package infer

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// If all guests share one customer id, strangers' orders count as one history: in history features,
// in erasures, and in a recommender's related items, metrics and baseline.

// placeholderIDs matches ids that may also be real, such as the first of the numbers from 0.
var placeholderIDs = regexp.MustCompile(`^(-1|0+|9{4,})(\.0)?$`)

// An id stands out if it has at least minVisits visits, and a multiple of those of any other id. The
// share of the rows proves nothing, because one wholesaler can have most of a shop's lines.
const (
	minVisits = 100
	manyTimes = 10

	minPlaceholderVisits = 10
	placeholderTimes     = 2
)

// guests returns the ids that the caller has declared to stand for guests.
func (ch *Choices) guests() []string { return schemas.JoinGuests(nil, named(ch.Guests...)) }

// settleGuests asks about the ids in the owner column that seem to stand for many people, unless
// the caller has decided.
func (c *collection) settleGuests(all *drafter, out *Draft) {
	k := slices.IndexFunc(out.Schema.Columns, isOwner)
	if k < 0 {
		return
	}
	owner := &out.Schema.Columns[k]
	// --missing hides such a word from the draft, but does not apply to requests and JSON posts.
	for _, word := range dialects.Markers(c.files[0].how.Missing) {
		if schemas.IsGuestWord(word) && !owner.Key {
			owner.Guests = schemas.JoinGuests(owner.Guests, []string{word})
		}
	}
	customer, _ := all.findColumn(owner.Name) // a drafted column exists
	visits := all.visitsOf(customer, out.Schema)
	ids := sharedIDs(visits)
	if c.choices.Guests != nil {
		out.Questions = append(out.Questions, confirmWords(owner, ids)...)
		return
	}
	if ids == nil {
		return
	}
	declined := "--guests none"
	if slices.ContainsFunc(ids, schemas.IsGuestWord) {
		declined += " --as-is" // imports refuse such a word too
	}
	q := Question{Flag: "guests", Column: customer.name,
		Hint: "pass " + declined + " if every id is one customer"}
	var findings []string
	flags := []string{dialects.FlagText("owner", customer.name)}
	for _, id := range ids {
		finding := fmt.Sprintf("the id %.40q may stand for all guests, but its %s would count as one "+
			"customer's history", id, format.Count(visits[id], "visit"))
		switch {
		case owner.Key:
			finding += "; if it is no person, remove its rows"
		case schemas.CheckGuest(id) != nil:
			finding += "; if it is no person, leave it empty in files and requests"
		default:
			q.Proposal = append(q.Proposal, id)
			flags = append(flags, dialects.FlagText("guests", id))
		}
		findings = append(findings, finding)
	}
	q.Finding = strings.Join(findings, "; ")
	if q.Proposal != nil {
		q.Hint = "name each id for guests, as in " + strings.Join(flags, " ") + "; or " + q.Hint
	}
	out.Questions = append(out.Questions, q)
}

// confirmWords asks about the guest words among the ids that the owner column does not list,
// because an import would refuse them.
func confirmWords(owner *schemas.Column, ids []string) (questions []Question) {
	for _, id := range ids {
		if !schemas.IsGuestWord(id) || schemas.IsGuest(owner.Guests, id) {
			continue
		}
		remedy := fmt.Sprintf("name it as in %s %s", dialects.FlagText("owner", owner.Name),
			dialects.FlagText("guests", id))
		if owner.Key {
			remedy = "remove its rows"
		}
		questions = append(questions, Question{Flag: "as-is", Column: owner.Name,
			Finding: fmt.Sprintf("the id %.40q would count as one real customer", id),
			Hint:    "if it stands for guests, " + remedy + "; otherwise pass --as-is"})
	}
	return questions
}

// visitsOf counts each customer's sessions or orders, or else the distinct times of their rows.
// Without any of those, each row is a visit.
func (d *drafter) visitsOf(customer *profile, s *schemas.Schema) map[string]int {
	var by *profile
	for _, c := range s.Columns {
		if c.Session || c.Kind == schemas.Time && by == nil {
			by, _ = d.findColumn(c.Name)
		}
	}
	if group := d.groupColumn(); group != nil && group != customer {
		by = group
	}
	visits := map[string]int{}
	seen := map[[2]string]bool{}
	var keys []string
	if by != nil {
		keys = d.cells(by)
	}
	for i, id := range d.cells(customer) {
		visit := [2]string{id, strconv.Itoa(i)}
		if i < len(keys) {
			visit[1] = keys[i]
		}
		if id != "" && !seen[visit] {
			seen[visit] = true
			visits[id]++
		}
	}
	return visits
}

// sharedIDs returns the ids that seem to stand for guests, each in its most frequent spelling.
func sharedIDs(visits map[string]int) (shared []string) {
	ids := slices.SortedFunc(maps.Keys(visits),
		func(a, b string) int { return cmp.Or(visits[b]-visits[a], cmp.Compare(a, b)) })
	var others []string
	for _, id := range ids {
		if schemas.IsGuestWord(id) {
			shared = schemas.JoinGuests(shared, []string{id})
		} else {
			others = append(others, id)
		}
	}
	if len(others) < 2 {
		return shared
	}
	next := visits[others[1]]
	needed := max(minVisits, manyTimes*next)
	if placeholderIDs.MatchString(others[0]) {
		needed = max(minPlaceholderVisits, placeholderTimes*next)
	}
	if visits[others[0]] >= needed {
		shared = append(shared, others[0])
	}
	return shared
}
