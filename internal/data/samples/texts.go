package samples

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
)

// BANKING77 reads questions and their intents (Casanueva et al. 2020) from train.csv and test.csv
// in dir, which have the columns text and category. An example's input is the token ids of its
// text, truncated to the given length or padded with 0 at the end. Its class is the index of its
// category among the sorted categories of train.csv.
func BANKING77(
	dir string, tok schemas.Tokeniser, length int,
) (train, test datasets.Set, categories []string, err error) {
	if err := tok.Validate(); err != nil {
		return datasets.Set{}, datasets.Set{}, nil, fmt.Errorf("tokenise texts: %w", err)
	}
	if length < 1 || length > schemas.MaxLength {
		return datasets.Set{}, datasets.Set{}, nil,
			fmt.Errorf("tokenise texts: the length is %d; expected 1 to %d", length, schemas.MaxLength)
	}
	err = readMaybeGzip(dir, "train.csv", func(_ string, r io.Reader) error {
		texts, err := readTexts(r)
		if err != nil {
			return err
		}
		for _, t := range texts {
			categories = append(categories, t.category)
		}
		slices.Sort(categories)
		categories = slices.Compact(categories)
		train, err = textSet(texts, categories, tok, length)
		return err
	})
	if err != nil {
		return datasets.Set{}, datasets.Set{}, nil, err
	}
	err = readMaybeGzip(dir, "test.csv", func(_ string, r io.Reader) error {
		texts, err := readTexts(r)
		if err == nil {
			test, err = textSet(texts, categories, tok, length)
		}
		return err
	})
	return train, test, categories, err
}

// labelledText is a text and its category.
type labelledText struct {
	line           int
	text, category string
}

func readTexts(r io.Reader) ([]labelledText, error) {
	cr := csv.NewReader(r)
	header, err := cr.Read()
	if err != nil {
		return nil, fmt.Errorf("header: %w", err)
	}
	text, category := slices.Index(header, "text"), slices.Index(header, "category")
	if text < 0 || category < 0 {
		return nil, fmt.Errorf("line 1: the columns are %q; expected them to include text and category",
			header)
	}
	var out []labelledText
	for {
		fields, err := cr.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		line, _ := cr.FieldPos(0)
		t := labelledText{line, fields[text], fields[category]}
		if t.category == "" || !utf8.ValidString(t.text) {
			return nil, fmt.Errorf("line %d: the category is empty, or the text is not UTF-8", line)
		}
		out = append(out, t)
	}
	if len(out) == 0 {
		return nil, errors.New("the file contains no texts")
	}
	return out, nil
}

func textSet(
	texts []labelledText, categories []string, tok schemas.Tokeniser, length int,
) (datasets.Set, error) {
	s := datasets.Set{X: make([]float32, len(texts)*length), Input: []int{length}, Targets: 1,
		Classes: len(categories)}
	if s.Classes < 2 {
		return datasets.Set{}, fmt.Errorf("the number of categories is %d; expected at least 2",
			s.Classes)
	}
	for i, t := range texts {
		c, found := slices.BinarySearch(categories, t.category)
		if !found {
			return datasets.Set{}, fmt.Errorf("line %d: category %s does not occur in the training data",
				t.line, schemas.Quoted(t.category))
		}
		tok.IDs(t.text, s.X[i*length:(i+1)*length])
		s.Y = append(s.Y, float32(c))
	}
	return s, nil
}

// TinyShakespeare reads input.txt in dir for a character-level language model. Each example is a
// non-overlapping window of characters, and the target at each position is the next character.
// Characters are numbered from 0 in code point order. The first 90 % of the text is for training
// and the rest for validation. Characters at the end of a split that do not fill a window are
// dropped.
func TinyShakespeare(
	dir string, window int,
) (train, validation datasets.Set, alphabet []rune, err error) {
	if window < 1 || window > schemas.MaxLength {
		return datasets.Set{}, datasets.Set{}, nil,
			fmt.Errorf("the window length is %d characters; expected 1 to %d", window, schemas.MaxLength)
	}
	err = readText(dir, func(runes []rune) error {
		alphabet = slices.Compact(slices.Sorted(slices.Values(runes)))
		cut := len(runes) * 9 / 10
		train, validation = windows(runes[:cut], alphabet, window), windows(runes[cut:], alphabet, window)
		if validation.Len() == 0 {
			return fmt.Errorf("the text has only %d characters, too few for windows of length %d",
				len(runes), window)
		}
		return nil
	})
	return train, validation, alphabet, err
}

// readText reads input.txt in a directory.
func readText(dir string, take func(runes []rune) error) error {
	return readMaybeGzip(dir, "input.txt", func(_ string, r io.Reader) error {
		text, err := io.ReadAll(io.LimitReader(r, maxText+1))
		switch {
		case err != nil:
			return err
		case len(text) > maxText:
			return fmt.Errorf("the text is longer than %d bytes", maxText)
		case !utf8.Valid(text):
			return errors.New("the text is not UTF-8")
		}
		return take([]rune(string(text)))
	})
}

// ShakespeareRoles reads the same file as TinyShakespeare, partitioned by speaking role as in LEAF
// (Caldas et al. 2018).
//
// The text consists of speeches separated by empty lines. The first line of a speech names the role
// and ends with a colon. Each role's speeches are joined with newlines. The first 90 % of a role's
// text is for training and the rest for testing. Both parts are cut into windows, as in
// TinyShakespeare.
//
// `roles` lists the roles that have at least one training example, in order of first appearance.
// For each training example, `owners` holds the index of its role in that list.
func ShakespeareRoles(
	dir string, window int,
) (train, test datasets.Set, owners []int32, roles []string, err error) {
	if window < 1 || window > schemas.MaxLength {
		return datasets.Set{}, datasets.Set{}, nil, nil,
			fmt.Errorf("the window length is %d characters; expected 1 to %d",
				window, schemas.MaxLength)
	}
	err = readText(dir, func(runes []rune) error {
		alphabet := slices.Compact(slices.Sorted(slices.Values(runes)))
		train, test = windows(nil, alphabet, window), windows(nil, alphabet, window)
		names, speeches := byRole(string(runes))
		for _, name := range names {
			speech := []rune(speeches[name])
			cut := len(speech) * 9 / 10
			learn, last := windows(speech[:cut], alphabet, window),
				windows(speech[cut:], alphabet, window)
			if learn.Len() > 0 {
				owners = append(owners, slices.Repeat([]int32{int32(len(roles))}, learn.Len())...)
				roles = append(roles, name)
			}
			train.X, train.Y = append(train.X, learn.X...), append(train.Y, learn.Y...)
			test.X, test.Y = append(test.X, last.X...), append(test.Y, last.Y...)
		}
		if len(roles) == 0 || test.Len() == 0 {
			return fmt.Errorf("no speaker in the play has enough text for windows of %d characters; "+
				"speeches must begin with a name and a colon", window)
		}
		return nil
	})
	return train, test, owners, roles, err
}

// byRole returns the speaking roles in order of first appearance, and the text of each.
func byRole(text string) (names []string, speeches map[string]string) {
	builders := map[string]*strings.Builder{}
	for _, block := range strings.Split(strings.ReplaceAll(text, "\r\n", "\n"), "\n\n") {
		first, speech, _ := strings.Cut(strings.TrimLeft(block, "\n"), "\n")
		name, ok := strings.CutSuffix(first, ":")
		if !ok || name == "" {
			continue
		}
		if builders[name] == nil {
			builders[name] = &strings.Builder{}
			names = append(names, name)
		}
		builders[name].WriteString(strings.TrimRight(speech, "\n") + "\n")
	}
	speeches = map[string]string{}
	for name, b := range builders {
		speeches[name] = b.String()
	}
	return names, speeches
}

// maxText is the maximum size of a text file in bytes.
const maxText = 64 << 20

func windows(text, alphabet []rune, window int) datasets.Set {
	n := max(len(text)-1, 0) / window
	s := datasets.Set{Input: []int{window}, Targets: window, Classes: len(alphabet)}
	ids := make([]float32, min(n*window+1, len(text)))
	for i := range ids {
		c, _ := slices.BinarySearch(alphabet, text[i])
		ids[i] = float32(c)
	}
	if n > 0 {
		s.X, s.Y = ids[:n*window:n*window], slices.Clone(ids[1:])
	}
	return s
}
