package records

import (
	"regexp"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// thousands matches an integer from 1000 upwards, with or without thousands separators.
var thousands = regexp.MustCompile(`^[1-9](\d{3,}|\d{0,2}((\.\d{3})+|(,\d{3})+))$`)

// TwinIDs returns the other ids that may name the same customer or session as a trimmed id, but are
// not read as it. These are its schemas.PaddedTwins, and the others among spellings such as 1006,
// 1.006 and 1,006. It returns at most three ids.
func TwinIDs(id string) []string {
	twins := schemas.PaddedTwins(id)
	bare, _ := strings.CutPrefix(id, schemas.SessionPrefix)
	prefix := strings.TrimSuffix(id, bare)
	bare = schemas.FoldedID(bare)
	if !thousands.MatchString(bare) {
		return twins
	}
	digits := strings.NewReplacer(".", "", ",", "").Replace(bare)
	var groups []string
	for end := len(digits); end > 0; end -= 3 {
		groups = append(groups, digits[max(0, end-3):end])
	}
	slices.Reverse(groups)
	for _, separator := range []string{"", ".", ","} {
		if twin := strings.Join(groups, separator); twin != bare {
			twins = append(twins, prefix+twin)
		}
	}
	return twins
}
