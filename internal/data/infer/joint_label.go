package infer

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// label returns the column to predict, and gives each file its word for true.
func (c *collection) label() (label *sharedColumn, warnings []string, err error) {
	if label, err = c.findLabel(); err != nil {
		return nil, nil, err
	}
	for i, p := range label.in {
		e := c.files[i]
		if p == nil {
			_, err := e.findColumn(label.name)
			return nil, nil, fmt.Errorf("%w; every shop's file needs the label; %s", err, aliasHint)
		}
		if p.values == p.nullWords {
			return nil, nil, fmt.Errorf("%s: column %s has no value; every shop's file needs the label",
				e.name, p.name)
		}
	}
	positive := c.files[0].how.Positive
	if positive == "" {
		positive = c.guessPositive(label)
	}
	if positive == "" {
		warnings, err = c.compareLabels(label)
		return label, warnings, err
	}
	return label, nil, c.givePositive(label, positive)
}

// findLabel returns the column that the caller names, or else the most likely one.
func (c *collection) findLabel() (*sharedColumn, error) {
	if c.options.Label != "" {
		if label := c.column(c.options.Label); label != nil {
			return label, nil
		}
		_, err := c.files[0].findColumn(c.options.Label)
		return nil, err
	}
	all := c.pool(nil)
	if err := all.inferKinds(); err != nil {
		return nil, err
	}
	guess := all.guessLabel()
	for _, e := range c.files {
		if e.how.Positive != "" && e.guessLabel() != nil { // the column that has this word
			guess = e.guessLabel()
		}
	}
	if guess == nil {
		return nil, fmt.Errorf("%s: %w: none has numbers or classes", all.name, ErrLabel)
	}
	return c.column(guess.name), nil
}

// hasWord returns how a column writes a word, in any case; empty if it does not have it.
func (p *profile) hasWord(word string) string {
	for _, own := range p.nonNullWords() {
		if strings.EqualFold(own, schemas.Composed(word)) {
			return own
		}
	}
	return ""
}

// guessPositive returns the word for true if all files have the same two words of their own; empty
// otherwise. An import needs a row with that word, so without one the words stay classes.
func (c *collection) guessPositive(label *sharedColumn) string {
	if !c.options.Assume || label.every((*profile).isBoolean) {
		return ""
	}
	both := &profile{header: label.in[0].header, candidates: label.in[0].candidates,
		words: map[string]int{}}
	for _, p := range label.in {
		if !p.hasFewValues() || len(p.nonNullWords()) > 2 {
			return ""
		}
		for word, n := range p.words {
			both.words[strings.ToLower(word)] += n
		}
	}
	word := both.positive()
	if word == "" || !label.every(func(p *profile) bool { return p.hasWord(word) != "" }) {
		return ""
	}
	return word
}

// givePositive gives a word for true to the files that have it. The others must say yes and no, in
// other words than those files: 1 is false beside 2.
func (c *collection) givePositive(label *sharedColumn, positive string) error {
	var theirs []string
	c.each(label, func(e *nodeFile, p *profile) {
		if e.how.Positive = p.hasWord(positive); e.how.Positive != "" {
			theirs = append(theirs, p.nonNullWords()...)
		}
	})
	for i, p := range label.in {
		e := c.files[i]
		if p == nil {
			continue
		}
		own := slices.ContainsFunc(p.nonNullWords(),
			func(word string) bool { return !slices.Contains(theirs, word) })
		if e.how.Positive == "" &&
			(theirs == nil || !p.isBoolean() || !own && !schemas.IsBoolean(positive)) {
			return fmt.Errorf("%s: column %s: no row has the label %s, which was to count as true",
				e.name, p.name, schemas.Quoted(positive))
		}
	}
	return nil
}

// compareLabels returns an error if two files have labels of different kinds, and a warning if
// they have no class in common.
func (c *collection) compareLabels(label *sharedColumn) (warnings []string, err error) {
	if label.every((*profile).isBoolean) {
		return nil, nil
	}
	for i, a := range label.in {
		for j, b := range label.in {
			known := func(word string) bool { return b.words[word] > 0 }
			unknown := slices.ContainsFunc(a.nonNullWords(),
				func(word string) bool { return !known(word) })
			switch here, there := c.files[i].name, c.files[j].name; {
			case a.isBoolean() && !b.isBoolean() && unknown && (!a.fits(schemas.Numeric) ||
				!b.fits(schemas.Numeric) || len(a.words) == 2 && len(b.words) == 2):
				return nil, usererr.WithKind(fmt.Errorf("%s: column %s has other values than yes "+
					"and no, unlike in %s", there, b.name, here), validate.ErrLabelWords)
			case a.fits(schemas.Numeric) && !b.fits(schemas.Numeric) && !b.isBoolean() &&
				(!a.hasFewValues() || b.digits == 0):
				return nil, usererr.WithKind(fmt.Errorf("%s: column %s holds words, but "+
					"numbers in %s", there, b.name, here), validate.ErrMissingWord)
			case i < j && !a.fits(schemas.Numeric) && len(a.words) > 1 && len(b.words) > 1 &&
				warnings == nil && !slices.ContainsFunc(a.nonNullWords(), known):
				warnings = append(warnings, fmt.Sprintf("column %s: %s and %s have no class in common; if "+
					"their words mean the same, write them alike", label.name, here, there))
			}
		}
	}
	return warnings, nil
}
