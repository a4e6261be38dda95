package rowsfile

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
)

// localMark starts the line of a schema file that names infer.LocalColumns. It is a comment, so it
// follows copies of the file, but changes neither the schema's digest nor who can read it.
const localMark = "# not for other parties, because these columns list rare values: "

// CheckMayLeave returns an error if a schema file was drafted for local use and lists rare values,
// except in the columns that the user declares public.
func CheckMayLeave(path string, public []string) error {
	text, err := os.ReadFile(path)
	_, rest, marked := strings.Cut(string(text), localMark)
	if err != nil || !marked {
		return err
	}
	line, _, _ := strings.Cut(rest, "\n")
	var mark struct {
		Columns []string `yaml:"columns"`
	}
	if err := yamlfile.Decode(path, []byte("columns: "+line), &mark); err != nil {
		return err
	}
	for _, column := range mark.Columns {
		if !slices.ContainsFunc(public, func(name string) bool { return infer.SameName(name, column) }) {
			return fmt.Errorf("%s was drafted for your own nodes: column %s lists values that fewer than "+
				"%d customers have or that may be personal", path, column, infer.MinDraftOwners)
		}
	}
	return nil
}

// CheckLabelListed returns an error if drafts have withheld so much of a label that a model has
// nothing to tell apart.
func CheckLabelListed(s *schemas.Schema) error {
	all := s.LabelColumn().Categories
	listed := slices.DeleteFunc(slices.Clone(all), schemas.IsFiller)
	if len(listed) == len(all) || len(listed) >= 2 {
		return nil
	}
	return fmt.Errorf("the schema lists fewer than two values of the label %s, because rare ones "+
		"were withheld; draft it from more rows or, if the values are public, with %s", s.Label,
		dialects.FlagText("public-values", s.Label))
}
