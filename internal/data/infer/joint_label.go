package infer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// label returns the label column and sets each file's positive class.
func (c *collection) label() (label *sharedColumn, questions []Question, err error) {
	if label, err = c.findLabel(); err != nil {
		return nil, nil, err
	}
	for i, p := range label.in {
		e := c.files[i]
		if p == nil {
			_, err := e.findColumn(label.name)
			return nil, nil, fmt.Errorf("%w; every shop's file must have the label column; %s",
				err, aliasHint)
		}
	}
	if !slices.ContainsFunc(label.in, func(p *profile) bool { return !c.files[0].forecastsNumber(p) }) {
		return label, nil, nil
	}
	positive := c.files[0].how.Positive
	if positive == "" && !c.derivesLabel(label, "") {
		positive = c.guessPositive(label)
	}
	label.derived = c.derivesLabel(label, positive)
	for i, p := range label.in {
		e := c.files[i]
		if label.derived {
			label.positive, e.how.Positive = positive, ""
		}
		// A label that asks whether the cell is filled is false in a file without values.
		filled := label.derived && (c.choices.Filled || label.every(func(p *profile) bool {
			return len(p.nonNullWords()) == 1
		}))
		if !filled && p.values == p.nullWords && len(p.pendingRows) == 0 {
			return nil, nil, fmt.Errorf("%s: column %s is empty; every shop's file must have values for "+
				"the label",
				e.name, p.name)
		}
	}
	if label.derived {
		return label, nil, nil
	}
	if positive == "" {
		questions, err = c.compareLabels(label)
		return label, questions, err
	}
	return label, nil, c.givePositive(label, positive)
}

// findLabel returns the label column that the caller named, or else the most likely candidate.
func (c *collection) findLabel() (*sharedColumn, error) {
	if c.options.Label != "" {
		if label := c.column(c.options.Label); label != nil {
			return label, nil
		}
		_, err := c.files[0].findColumn(c.options.Label)
		return nil, err
	}
	for _, s := range c.columns {
		if cmp.Or(s.in...).event == itemRole {
			return s, nil
		}
	}
	all := c.pool(nil)
	if err := all.inferKinds(); err != nil {
		return nil, err
	}
	guess := all.guessLabel()
	for _, e := range c.files {
		// If the file's options name the label value that means true, prefer the column that
		// contains this value.
		if e.how.Positive != "" && e.guessLabel() != nil {
			guess = e.guessLabel()
		}
	}
	if guess == nil && c.choices.Baskets {
		return nil, all.errNoItem()
	}
	if guess == nil {
		return nil, fmt.Errorf("%s: %w: no column contains numbers or classes", all.name, ErrLabel)
	}
	return c.column(guess.name), nil
}

// hasWord looks up word case-insensitively and returns it as written in the column. It returns ""
// if the column does not contain the word.
func (p *profile) hasWord(word string) string {
	for _, own := range p.nonNullWords() {
		if strings.EqualFold(own, schemas.Composed(word)) {
			return own
		}
	}
	return ""
}

// guessPositive guesses which of a label's two values means true. It returns "" unless all files
// use the same two non-boolean values. It also returns "" if some file has no row with the guessed
// value, because an import would reject that file. Without a guess, the label stays a category
// column.
func (c *collection) guessPositive(label *sharedColumn) string {
	if !c.options.Assume || c.events || label.every((*profile).isBoolean) {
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

// givePositive records which label value means true (`positive`) in each file's format options.
//
// A file that does not contain this value must use standard booleans that cannot be misread.
// Otherwise givePositive returns an error. For example, suppose that the files use 1 for false and
// 2 for true. A file whose labels are all 1 is rejected, because 1 would be read as true.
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
			return fmt.Errorf("%s: column %s: no row has the value %s, which was given as the "+
				"positive class; the values are %.500s",
				e.name, p.name, schemas.Quoted(positive), schemas.QuotedList(p.nonNullWords()))
		}
	}
	return nil
}

// compareLabels returns an error if the label has different kinds in two files, and a question if
// two files have no class in common.
func (c *collection) compareLabels(label *sharedColumn) (questions []Question, err error) {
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
				return nil, usererr.WithKind(fmt.Errorf("%s: column %s contains values other than yes and "+
					"no, but is boolean in %s", there, b.name, here), validate.ErrLabelWords)
			case a.fits(schemas.Numeric) && !b.fits(schemas.Numeric) && !b.isBoolean() && !c.events &&
				(!a.hasFewValues() || b.digits == 0):
				return nil, usererr.WithKind(fmt.Errorf("%s: column %s contains text, but is numeric in %s",
					there, b.name, here), validate.ErrMissingWord)
			case i < j && !a.fits(schemas.Numeric) && len(a.words) > 1 && len(b.words) > 1 &&
				questions == nil && !slices.ContainsFunc(a.nonNullWords(), known):
				questions = append(questions, Question{Flag: "as-is", Column: label.name,
					Finding: fmt.Sprintf("%s and %s have no class in common", here, there),
					Hint: "use the same names in both files, or list each file's word for yes in " +
						"--positive; if the classes differ, pass --as-is"})
			}
		}
	}
	return questions, nil
}

// checkPendingValues returns an error if a value of --pending seems to be mistyped. Any other value
// that no file has may occur in later files.
func (c *collection) checkPendingValues(label *schemas.Column) error {
	column := c.column(label.Name)
	for _, value := range c.choices.Pending {
		if slices.ContainsFunc(column.in, func(p *profile) bool {
			return schemas.Lists(slices.Collect(maps.Keys(p.pendingRows)), value) || p.hasWord(value) != ""
		}) {
			continue
		}
		text := fmt.Sprintf("column %s: no row has the --pending value %q", label.Name, value)
		if first, _, isList := strings.Cut(value, ","); isList && column.all.hasWord(first) != "" {
			return usererr.Usage(text, "repeat --pending for each value")
		}
		others := slices.DeleteFunc(column.all.nonNullWords(),
			func(word string) bool { return schemas.Lists(label.OneOf, word) })
		if near := nearest.Word(value, others); near != "" && !column.all.numbers {
			return usererr.Usage(text, "pass "+dialects.FlagText("pending", near)+
				" if you mean that value, and otherwise omit it")
		}
	}
	return nil
}
