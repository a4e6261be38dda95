package job

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"choir.example/internal/config/setting"
	choirv1 "choir.example/proto/choir/v1"
)

var whereClause = regexp.MustCompile(
	`^([A-Za-z0-9._-]+)\s*(?:in\s*\[([^\[\]]*)\]|=\s*([^\s\[\],]+))$`)

// parseWhere parses a job's `where` setting, such as "region in [1, 2] and tier = gold".
func parseWhere(text string) ([]*choirv1.LabelMatch, error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}
	var out []*choirv1.LabelMatch
	for _, clause := range strings.Split(text, " and ") {
		m := whereClause.FindStringSubmatch(strings.TrimSpace(clause))
		if m == nil {
			return nil, setting.Errorf("where",
				": cannot parse %q; expected LABEL in [VALUE, VALUE] or LABEL = VALUE, with conditions "+
					"joined by \"and\"",
				strings.TrimSpace(clause))
		}
		match := &choirv1.LabelMatch{Label: m[1]}
		for _, v := range strings.Split(m[2]+m[3], ",") {
			if v = strings.TrimSpace(v); v == "" {
				return nil, setting.Errorf("where", ": %q has an empty value", strings.TrimSpace(clause))
			}
			match.Values = append(match.Values, v)
		}
		out = append(out, match)
	}
	return out, nil
}

// formatWhere is the inverse of parseWhere.
func formatWhere(where []*choirv1.LabelMatch) string {
	var clauses []string
	for _, m := range where {
		if len(m.Values) == 1 && !strings.ContainsFunc(m.Values[0], unicode.IsSpace) {
			clauses = append(clauses, m.Label+" = "+m.Values[0])
		} else {
			clauses = append(clauses, fmt.Sprintf("%s in [%s]", m.Label, strings.Join(m.Values, ", ")))
		}
	}
	return strings.Join(clauses, " and ")
}
