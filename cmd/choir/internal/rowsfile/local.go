package rowsfile

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
)

// localMark starts a comment with which version 6 named the columns in which a schema lists rare
// values. Drafts withhold such values, so they never write it.
const localMark = "# not for other parties, because these columns list rare values: "

// LocalColumns returns the columns that a schema file names after localMark.
func LocalColumns(path string) ([]string, error) {
	text, err := os.ReadFile(path)
	_, rest, marked := strings.Cut(string(text), localMark)
	if err != nil || !marked {
		return nil, err
	}
	line, _, _ := strings.Cut(rest, "\n")
	var mark struct {
		Columns []string `yaml:"columns"`
	}
	err = yamlfile.Decode(path, []byte("columns: "+line), &mark)
	return mark.Columns, err
}

// CheckMayLeave returns an error if a schema file has LocalColumns that the user has not declared
// public.
func CheckMayLeave(path string, public []string) error {
	local, err := LocalColumns(path)
	return cmp.Or(err, CheckPublic(path, local, public))
}

// CheckPublic returns an error unless all local columns of the named schema are declared public.
func CheckPublic(schema string, local, public []string) error {
	for _, column := range local {
		if !slices.ContainsFunc(public, func(name string) bool { return infer.SameName(name, column) }) {
			return fmt.Errorf("%s was drafted for your own nodes: column %s lists values that fewer than "+
				"%d customers have or that may be personal", schema, column, infer.MinDraftOwners)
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
