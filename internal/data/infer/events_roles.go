package infer

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// This file decides whether the files are an event log. It runs before the groups and the kinds
// are inferred, because a session is no group and a search term is no category.

// eventRole is the use of a column in an event log.
type eventRole int

const (
	itemRole eventRole = iota + 1
	sessionRole
	kindRole
	searchRole
)

// maxEventKinds is the largest number of values that an event column may have.
const maxEventKinds = 100

// cutEvent splits the value of --event into the column and the values that mean a purchase.
func (ch *Choices) cutEvent() (column string, purchase []string) {
	column, values, _ := strings.Cut(ch.Event, "=")
	for value := range strings.SplitSeq(values, ",") {
		if value = schemas.Composed(strings.TrimSpace(value)); value != "" {
			purchase = append(purchase, value)
		}
	}
	return column, purchase
}

// asksForEvents reports whether the caller has named a column of an event log.
func (ch *Choices) asksForEvents() bool { return len(named(ch.Session, ch.Event, ch.Search)) > 0 }

// excludesEvents reports whether the caller has made a choice that no event log allows.
func (ch *Choices) excludesEvents(positive string) bool {
	return positive != "" || ch.Filled || ch.Keep != nil || ch.Pending != nil ||
		len(named(ch.Since, ch.LabelDelay, ch.Horizon, ch.Group)) > 0 ||
		len(named(slices.Concat(ch.Inherit, ch.History)...)) > 0
}

// eventGuess holds the columns that would have a role if the files were an event log.
type eventGuess struct {
	*collection
	// free holds the columns without a role, each by its profile in the file where it is fullest.
	free                        []*profile
	item, session, kind, search *profile
	browses                     bool // whether a kind of event is a view or the like
}

// chooseEventRoles gives the columns of an event log their roles. If the files may also be
// something else, it only leaves a remark.
func (c *collection) chooseEventRoles() error {
	if c.choices.excludesEvents(c.files[0].how.Positive) {
		return nil
	}
	g := c.guessEvents()
	if c.choices.asksForEvents() {
		if err := g.check(); err != nil {
			return err
		}
	} else if !g.isPlausible() {
		return nil
	} else if doubt := g.doubt(); doubt != "" {
		c.eventRemark = doubt + "; if the rows are visitors' events, such as views, pass " + g.flag()
		return nil
	}
	if reread, err := c.hideNotSet(); err != nil {
		return err
	} else if reread {
		c.match()
		return c.chooseEventRoles()
	}
	for role, p := range map[eventRole]*profile{itemRole: g.item, sessionRole: g.session,
		kindRole: g.kind, searchRole: g.search} {
		for _, own := range g.inAllFiles(p) {
			own.event = role
		}
	}
	c.events = true
	return nil
}

// notSet is what Google Analytics exports in place of a missing value.
const notSet = "(not set)"

// hideNotSet adds notSet to the missing values of the files that have it, and profiles them again.
func (c *collection) hideNotSet() (reread bool, err error) {
	for _, e := range c.files {
		if !slices.ContainsFunc(e.columns, func(p *profile) bool {
			return p.words[notSet] > 0 || p.words == nil && slices.Contains(p.sample, notSet)
		}) {
			continue
		}
		e.addMissing([]string{notSet})
		flag := dialects.FlagText("missing", e.how.Missing)
		if e.piped {
			return false, usererr.WithHint(fmt.Errorf("%s has %s in place of missing values, and cannot "+
				"be read again without them", e.name, notSet), "pass "+flag)
		}
		c.eventRemark = notSet + " is treated as a missing value, as with " + flag
		if err := c.profileFile(e); err != nil {
			return false, err
		}
		reread = true
	}
	return reread, nil
}

func (c *collection) guessEvents() *eventGuess {
	g, ch := &eventGuess{collection: c}, c.choices
	kind, _ := ch.cutEvent()
	taken := slices.Concat(ch.Ignore, ch.Key, []string{c.options.Label, c.options.NodesBy, ch.Owner,
		ch.Time, ch.Session, kind, ch.Search})
	for _, s := range c.columns {
		p := s.fullest()
		if !slices.ContainsFunc(named(taken...), func(name string) bool { return c.column(name) == s }) &&
			p.unusable == "" && !p.lists && schemas.Readable(p.name) && !p.isDates() {
			g.free = append(g.free, p)
		}
	}
	g.kind = g.take(kind, g.showsBrowsing)
	g.browses = g.kind != nil
	if g.kind == nil {
		g.kind = g.take(kind, func(p *profile) bool {
			return coltype.EventKind(p.name) && !p.header.ID && p.mayHoldKinds()
		})
	}
	g.search = g.take(ch.Search, func(p *profile) bool {
		likely, _ := coltype.Search(p.name)
		return likely && (p.values == 0 || !p.fits(schemas.Numeric) && !p.isBoolean())
	})
	g.session = g.take(ch.Session,
		func(p *profile) bool { return coltype.Session(p.name) && p.mayHoldSessions() })
	if g.session == nil && (g.browses || g.searches() || ch.asksForEvents()) {
		g.session = g.take(ch.Session,
			func(p *profile) bool { return coltype.Browser(p.name) && p.mayHoldSessions() })
	}
	g.item = g.findItem()
	return g
}

// fullest returns the column's profile in the file where it has the most values.
func (s *sharedColumn) fullest() (best *profile) {
	for _, p := range s.in {
		if p != nil && (best == nil || p.values > best.values) {
			best = p
		}
	}
	return best
}

// inAllFiles returns the profiles of p's column. p may be nil.
func (g *eventGuess) inAllFiles(p *profile) []*profile {
	for _, s := range g.columns {
		if p != nil && slices.Contains(s.in, p) {
			return slices.DeleteFunc(slices.Clone(s.in), func(p *profile) bool { return p == nil })
		}
	}
	return nil
}

// take returns the column that the caller chose. Without a choice, it takes the fitting free column
// with the most distinct values, so that an id comes before a name or a counter.
func (g *eventGuess) take(choice string, fits func(*profile) bool) (best *profile) {
	if choice == None {
		return nil
	} else if s := g.column(choice); s != nil {
		return s.fullest()
	}
	for _, p := range g.free {
		if fits(p) && (best == nil || best.words != nil &&
			(p.words == nil || len(p.words) > len(best.words))) {
			best = p
		}
	}
	g.free = slices.DeleteFunc(g.free, func(p *profile) bool { return p == best })
	return best
}

func (p *profile) mayHoldKinds() bool {
	return p.values > p.nullWords && p.words != nil && len(p.words) <= maxEventKinds
}

// mayHoldSessions rules out a column such as "session" with the values "lunch" and "dinner".
func (p *profile) mayHoldSessions() bool {
	return p.values > p.nullWords && (p.header.ID || p.words == nil || len(p.words) > fewWords)
}

// showsBrowsing reports whether the column holds kinds of events, of which one is a view or the
// like. Unless its name says so, it must also have a purchase.
func (g *eventGuess) showsBrowsing(p *profile) bool {
	has := func(is func(string) bool) bool {
		return slices.ContainsFunc(g.inAllFiles(p),
			func(own *profile) bool { return slices.ContainsFunc(own.nonNullWords(), is) })
	}
	return p.mayHoldKinds() && !p.header.Item && has(coltype.Browsing) &&
		(coltype.EventKind(p.name) || SameName(p.name, "type") || has(coltype.Purchase))
}

// searches reports whether a column clearly holds search terms.
func (g *eventGuess) searches() bool {
	if g.search == nil {
		return false
	}
	_, certain := coltype.Search(g.search.name)
	return certain && g.search.values > 0
}

// findItem returns the item column, or nil. If its name does not say so, the item is the caller's
// label, or the only column of a narrow log that has many values and is not about people.
func (g *eventGuess) findItem() *profile {
	possible := func(p *profile) bool {
		h := p.header
		return len(p.items()) >= minItems && !p.unique && !h.Thing() && !h.Time && !h.Reference &&
			!p.aboutPeople() && (!p.fits(schemas.Numeric) || p.whole && !p.longNumbers())
	}
	if g.options.Label != "" {
		s := g.column(g.options.Label)
		if s != nil && (g.choices.Baskets || g.choices.asksForEvents() || s.fullest().namesItems() ||
			possible(s.fullest()) && len(g.columns) <= narrowLog) {
			return s.fullest()
		}
		return nil
	}
	isItem := func(p *profile) bool { return p.namesItems() && !p.unique && len(p.words) != 1 }
	if p := g.take("", func(p *profile) bool { return isItem(p) && p.header.ID }); p != nil {
		return p
	}
	if p := g.take("", isItem); p != nil {
		return p
	}
	others := slices.DeleteFunc(slices.Clone(g.free), func(p *profile) bool { return !possible(p) })
	if len(others) != 1 || len(g.columns) > narrowLog || !g.browses && !g.choices.asksForEvents() {
		return nil
	}
	return g.take("", possible)
}

func (g *eventGuess) hasVisitor() bool {
	return g.session != nil || g.givenOwner() != nil || g.choices.Owner == "" &&
		slices.ContainsFunc(g.free, func(p *profile) bool {
			return p.values > p.nullWords && !p.header.Staff && !p.header.Contact && p.namesPeople()
		})
}

func (g *eventGuess) hasTime() bool {
	return slices.ContainsFunc(g.columns, func(s *sharedColumn) bool {
		p := s.fullest()
		return p.isDates() || p.header.Time && p.values > 0 && p.fits(schemas.Numeric) && p.bare
	})
}

// check returns an error if the files cannot be the event log that the caller asked for.
func (g *eventGuess) check() error {
	switch {
	case g.item == nil && g.options.Label != "":
		return g.files[0].noColumn(g.options.Label)
	case g.item == nil:
		return errNoEventColumn(g.files[0].name, "item", "--label")
	case g.kind != nil && !g.kind.mayHoldKinds():
		return fmt.Errorf("--event: column %s must have between 1 and %d distinct values, such as view "+
			"and purchase", g.kind.name, maxEventKinds)
	}
	return nil
}

func errNoEventColumn(file, what, flag string) error {
	return usererr.WithHint(fmt.Errorf("found no %s column in %s, which an event log needs", what,
		file), "name it with "+flag+" COLUMN")
}

// isPlausible reports whether the files have the columns of an event log.
func (g *eventGuess) isPlausible() bool {
	return g.item != nil && len(g.item.words) != 1 && !g.item.unique && g.hasVisitor() &&
		g.hasTime() && (g.kind != nil || g.searches() || g.session != nil && !g.session.unique)
}

// doubt returns the reason why plausible files may not be an event log, or "".
func (g *eventGuess) doubt() string {
	guessesLabel := g.options.Label == "" && !g.choices.Baskets
	for i, p := range g.free {
		filled := 10*(p.values-p.nullWords) >= 9*g.item.values
		binary := len(p.words) == 2 &&
			(p.isBoolean() || !g.browses && !p.header.Thing() && i == len(g.free)-1)
		switch {
		case !filled:
		case guessesLabel && len(p.words) > 1 && (p.header.Outcome || binary):
			return fmt.Sprintf("column %s may be an outcome to predict", p.name)
		case !g.browses && (coltype.Quantity(p.name) || coltype.Status(p.name) ||
			p.header.Reference && !p.header.Visit && !p.unique):
			return fmt.Sprintf("column %s suggests that the rows are purchases", p.name)
		}
	}
	if !g.browses && !g.searches() && (g.session == nil || g.session.unique) {
		return fmt.Sprintf("no value of column %s is recognised as a view", g.kind.name)
	}
	return ""
}

// flag returns a flag that would make the files an event log.
func (g *eventGuess) flag() string {
	switch {
	case g.session != nil && g.kind == nil, g.session != nil && g.browses:
		return dialects.FlagText("session", g.session.name)
	case g.kind != nil:
		return dialects.FlagText("event", g.kind.name+"=VALUE") + " with the value that means a purchase"
	}
	return dialects.FlagText("search", g.search.name)
}
