package consolepages

import (
	"fmt"
	"html/template"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"choir.example/internal/present/format"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/oversight"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/rollout"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// templateFuncs are the functions that templates use to format values.
var templateFuncs = template.FuncMap{
	"num":    formatNumber,
	"size":   format.Bytes[uint64],
	"short":  func(digest fmt.Stringer) string { return digest.String()[:12] },
	"labels": formatLabels,
	"kind":   formatKind,
	"epoch":  formatEpoch,
	"list":   func(xs []string) string { return strings.Join(xs, ", ") },
	"plural": plural,
	"minute": formatMinute,
	"ever":   formatHourOrNever,
	"day":    formatDay,

	"away":      overview.DescribeAway,
	"direction": metricfmt.Direction,
	"few":       overview.Names,
	"severity":  overview.Severity,
	"relative":  overview.RelativeTime,
	"drift":     overview.DescribeDrift,
	"standing":  metricfmt.StandingOfModel,

	"presence":     presence,
	"availability": availability,

	"unnamed": func(all uint32, named []string) int { return max(int(all)-len(named), 0) },

	"epsilon":      oversight.FormatEpsilon,
	"release":      rollout.Release,
	"groupRelease": rollout.GroupRelease,
	"offline":      rollout.IsAway,
	"why":          rollout.ExplainState,
	"damage":       rollout.Damage,
	"serves":       summarizeReleases,
	"problem":      firstRemark,
}

// formatNumber formats a number with thin spaces between thousands.
func formatNumber(v any) string {
	s := fmt.Sprint(v)
	if f, ok := v.(float64); ok {
		s = strconv.FormatFloat(math.Round(f*10)/10, 'f', -1, 64)
	}
	whole, rest := s, ""
	if i := strings.IndexByte(s, '.'); i >= 0 {
		whole, rest = s[:i], s[i:]
	}
	return format.Thousands(whole, "\u202f") + rest
}

// formatMinute formats Unix milliseconds as a UTC time to the minute. It returns "unknown" for 0.
func formatMinute(ms int64) string {
	if ms == 0 {
		return "unknown"
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04")
}

// formatHourOrNever formats a time of which nodes report only the hour. It returns "never" for 0.
func formatHourOrNever(ms int64) string {
	if ms == 0 {
		return "never"
	}
	return formatMinute(ms) + time.UnixMilli(ms).UTC().Format("–15") + ":59"
}

// formatDay formats a number of days since the Unix epoch as a date.
func formatDay(n uint32) string {
	return time.UnixMilli(int64(n) * dayMS).UTC().Format(time.DateOnly)
}

// plural formats a number followed by the singular or plural form of a noun.
func plural(n any, one, many string) string {
	return format.Plural(formatNumber(n), one, many)
}

// formatLabels formats labels as name=value, sorted by name.
func formatLabels(m map[string]string) []string {
	var out []string
	for _, k := range slices.Sorted(maps.Keys(m)) {
		out = append(out, k+"="+m[k])
	}
	return out
}

func formatKind(k choirv1.RoundKind) string {
	switch k {
	case choirv1.RoundKind_ROUND_KIND_STATISTICS:
		return "statistics"
	case choirv1.RoundKind_ROUND_KIND_TRAIN:
		return "training"
	case choirv1.RoundKind_ROUND_KIND_EVALUATE:
		return "evaluation"
	}
	return "unknown"
}

// formatEpoch formats an epoch number, which is the Unix time at which the epoch key was created.
func formatEpoch(n uint64) string {
	if n < 1e9 || n > 1e11 { // not a plausible Unix time
		return formatNumber(n)
	}
	return time.Unix(int64(n), 0).UTC().Format("2006-01-02 15:04 MST")
}

// fingerprint returns a certificate's fingerprint, or "" if der is empty.
func fingerprint(der []byte) string {
	if len(der) == 0 {
		return ""
	}
	return seal.Fingerprint(der)
}

// formatDuration formats a duration in milliseconds.
func formatDuration(ms uint64) string {
	if ms > math.MaxInt64/uint64(time.Millisecond) {
		return formatNumber(ms) + " ms"
	}
	switch d := time.Duration(ms) * time.Millisecond; {
	case d >= time.Minute && d%time.Minute == 0:
		return plural(uint64(d/time.Minute), "minute", "minutes")
	case d < time.Minute:
		return fmt.Sprintf("%g s", d.Seconds())
	default:
		return d.String()
	}
}

// capitalize converts the first letter of text to upper case.
func capitalize(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	if size == 0 {
		return ""
	}
	return string(unicode.ToUpper(first)) + text[size:]
}
