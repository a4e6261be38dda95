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
func (c *chain) label() (label *shared, warnings []string, err error) {
	if label, err = c.findLabel(); err != nil {
		return nil, nil, err
	}
	for i, o := range label.in {
		e := c.shops[i]
		if o == nil {
			_, err := e.named(label.name)
			return nil, nil, fmt.Errorf("%w; every shop's file needs the label; %s", err, otherHeaders)
		}
		if o.values == o.nothing {
			return nil, nil, fmt.Errorf("%s: column %s has no value; every shop's file needs the label",
				e.name, o.name)
		}
	}
	positive := c.shops[0].how.Positive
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
func (c *chain) findLabel() (*shared, error) {
	if c.want.Label != "" {
		if label := c.column(c.want.Label); label != nil {
			return label, nil
		}
		_, err := c.shops[0].named(c.want.Label)
		return nil, err
	}
	all := c.pool(nil)
	if err := all.decide(); err != nil {
		return nil, err
	}
	guess := all.guess()
	for _, e := range c.shops {
		if e.how.Positive != "" && e.guess() != nil { // the column that has this word
			guess = e.guess()
		}
	}
	if guess == nil {
		return nil, fmt.Errorf("%s: %w: none has numbers or classes", all.name, ErrLabel)
	}
	return c.column(guess.name), nil
}

// hasWord returns how a column writes a word, in any case; empty if it does not have it.
func (o *observed) hasWord(word string) string {
	for _, own := range o.answered() {
		if strings.EqualFold(own, schemas.Composed(word)) {
			return own
		}
	}
	return ""
}

// guessPositive returns the word for true if all files have the same two words of their own; empty
// otherwise. An import needs a row with that word, so without one the words stay classes.
func (c *chain) guessPositive(label *shared) string {
	if !c.want.Assume || label.every((*observed).saysYesOrNo) {
		return ""
	}
	both := &observed{header: label.in[0].header, trials: label.in[0].trials, words: map[string]int{}}
	for _, o := range label.in {
		if !o.few() || len(o.answered()) > 2 {
			return ""
		}
		for word, n := range o.words {
			both.words[strings.ToLower(word)] += n
		}
	}
	word := both.positive()
	if word == "" || !label.every(func(o *observed) bool { return o.hasWord(word) != "" }) {
		return ""
	}
	return word
}

// givePositive gives a word for true to the files that have it. The others must say yes and no, in
// other words than those files: 1 is false beside 2.
func (c *chain) givePositive(label *shared, positive string) error {
	var theirs []string
	c.each(label, func(e *export, o *observed) {
		if e.how.Positive = o.hasWord(positive); e.how.Positive != "" {
			theirs = append(theirs, o.answered()...)
		}
	})
	for i, o := range label.in {
		e := c.shops[i]
		if o == nil {
			continue
		}
		own := slices.ContainsFunc(o.answered(),
			func(word string) bool { return !slices.Contains(theirs, word) })
		if e.how.Positive == "" && (theirs == nil || !o.saysYesOrNo() || !own && !schemas.IsBoolean(positive)) {
			return fmt.Errorf("%s: column %s: no row has the label %s, which was to count as true",
				e.name, o.name, schemas.Quoted(positive))
		}
	}
	return nil
}

// compareLabels returns an error if two files have labels of different kinds, and a warning if
// they have no class in common.
func (c *chain) compareLabels(label *shared) (warnings []string, err error) {
	if label.every((*observed).saysYesOrNo) {
		return nil, nil
	}
	for i, a := range label.in {
		for j, b := range label.in {
			known := func(word string) bool { return b.words[word] > 0 }
			unknown := slices.ContainsFunc(a.answered(), func(word string) bool { return !known(word) })
			switch here, there := c.shops[i].name, c.shops[j].name; {
			case a.saysYesOrNo() && !b.saysYesOrNo() && unknown &&
				(!a.fits(schemas.Numeric) || !b.fits(schemas.Numeric) || len(a.words) == 2 && len(b.words) == 2):
				return nil, usererr.WithKind(fmt.Errorf("%s: column %s has other values than yes and no, unlike "+
					"in %s", there, b.name, here), validate.ErrLabelWords)
			case a.fits(schemas.Numeric) && !b.fits(schemas.Numeric) && !b.saysYesOrNo() && (!a.few() || b.digits == 0):
				return nil, usererr.WithKind(fmt.Errorf("%s: column %s holds words, but numbers in %s",
					there, b.name, here), validate.ErrMissingWord)
			case i < j && !a.fits(schemas.Numeric) && len(a.words) > 1 && len(b.words) > 1 && warnings == nil &&
				!slices.ContainsFunc(a.answered(), known):
				warnings = append(warnings, fmt.Sprintf("column %s: %s and %s have no class in common; if "+
					"their words mean the same, write them alike", label.name, here, there))
			}
		}
	}
	return warnings, nil
}
