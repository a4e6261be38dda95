package schemas

import (
	"math"
	"slices"
	"strings"
)

// IsMarker reports whether a trimmed text is one of a table's markers for a missing value.
func IsMarker(markers []string, text string) bool {
	return len(markers) > 0 &&
		(slices.Contains(markers, text) || slices.Contains(markers, SingleSpaced(text)))
}

// WithoutMarkers returns the values with a missing value in place of each marker. It does not
// modify v.
func WithoutMarkers(v Values, markers []string) Values {
	if len(markers) == 0 {
		return v
	}
	copied := false
	for k := range v.Len() {
		if !IsMarker(markers, strings.TrimSpace(v.text(k))) {
			continue
		}
		if !copied {
			v.Texts = slices.Clone(v.Texts)
			v.Numbers = slices.Clone(v.Numbers)
			v.Mixed = slices.Clone(v.Mixed)
			copied = true
		}
		switch {
		case v.Texts != nil:
			v.Texts[k] = ""
		case v.Numbers != nil:
			v.Numbers[k] = math.NaN()
		case v.Mixed != nil:
			v.Mixed[k] = nil
		}
	}
	return v
}
