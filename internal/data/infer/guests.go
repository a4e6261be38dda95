package infer

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// If all guests share one customer id, strangers' orders count as one history: in history features,
// in erasures, and in a recommender's related items, metrics and baseline.

var (
	guestWords = regexp.MustCompile(`(?i)^\W*(guest|anonymous|anon|unknown|walk.?in|cash|not set|gast|` +
		`laufkunde|散客|游客|匿名|非会员)([ _-]?(customer|user|checkout))?\W*$`)
	// placeholderIDs matches ids that may also be real, such as the first of the numbers from 0.
	placeholderIDs = regexp.MustCompile(`^(-1|0+|9{4,})(\.0)?$`)
)

// An id stands out if it has at least minVisits visits, and a multiple of those of any other id. The
// share of the rows proves nothing, because one wholesaler can have most of a shop's lines.
const (
	minVisits = 100
	manyTimes = 10

	minPlaceholderVisits = 10
	placeholderTimes     = 2
)

// askAboutGuests asks about an id in the owner column that seems to stand for many people.
func (d *drafter) askAboutGuests(out *Draft) {
	s := out.Schema
	k := slices.IndexFunc(s.Columns, isOwner)
	if k < 0 {
		return
	}
	customer, _ := d.findColumn(s.Columns[k].Name) // a drafted column exists
	visits := d.visitsOf(customer, s)
	id, found := sharedID(visits)
	if !found {
		return
	}
	remedy := "empty those cells in the export"
	if guestWords.MatchString(id) { // --missing applies to all columns, so it does not suit numbers
		remedy = "pass " + dialects.FlagText("missing", id)
	}
	out.Questions = append(out.Questions, Question{Flag: "as-is", Column: customer.name,
		Finding: fmt.Sprintf("the id %.40q may stand for all guests, but its %s would count as one "+
			"customer's history", id, format.Count(visits[id], "visit")),
		Hint: "if it stands for guests, " + remedy + ", or export their order numbers as ids; if it is " +
			"one customer, pass --as-is"})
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
	visits, seen := map[string]int{}, map[[2]string]bool{}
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

// sharedID returns the id that seems to stand for guests, if there is one.
func sharedID(visits map[string]int) (id string, found bool) {
	ids := slices.SortedFunc(maps.Keys(visits),
		func(a, b string) int { return cmp.Or(visits[b]-visits[a], cmp.Compare(a, b)) })
	if at := slices.IndexFunc(ids, guestWords.MatchString); at >= 0 {
		return ids[at], true
	}
	if len(ids) < 2 {
		return "", false
	}
	most, next := visits[ids[0]], visits[ids[1]]
	if placeholderIDs.MatchString(ids[0]) {
		return ids[0], most >= max(minPlaceholderVisits, placeholderTimes*next)
	}
	return ids[0], most >= max(minVisits, manyTimes*next)
}
