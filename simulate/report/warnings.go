package report

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxWarnings is the number of distinct warnings that a report lists for one setup.
const maxWarnings = 10

// warnings returns a run's distinct warnings. It appends the rounds of each one to `rounds`.
func (r *Run) warnings(rounds map[string][]int) (texts []string) {
	seen := map[string]bool{}
	add := func(text string) {
		if !seen[text] {
			seen[text], texts = true, append(texts, text)
		}
	}
	if r.Result.Saturated > 0 {
		add("compression.range is too small, so updates were clipped; set a larger range")
	}
	if r.Result.Chance {
		add("the model is no better than guessing")
	}
	for _, note := range r.Result.Notes {
		add(note)
	}
	for _, d := range r.Result.Details {
		for _, text := range d.Warnings {
			add(text)
			rounds[text] = append(rounds[text], d.Round)
		}
	}
	return texts
}

// warnings returns the distinct warnings of a setup's runs, with the seeds and rounds affected.
func (s *Setup) warnings() (lines []string) {
	rounds, seeds := map[string][]int{}, map[string][]string{}
	for _, run := range s.Runs {
		for _, text := range run.warnings(rounds) {
			if seeds[text] == nil {
				lines = append(lines, text)
			}
			seeds[text] = append(seeds[text], strconv.FormatUint(run.Result.Seed, 10))
		}
	}
	for i, text := range lines {
		if len(seeds[text]) < len(s.Runs) {
			lines[i] += " (seed " + strings.Join(seeds[text], ", ") + ")"
		}
		if rounds[text] != nil {
			lines[i] += " (" + truncate(roundRanges(rounds[text]), 80) + ")"
		}
	}
	if more := len(lines) - maxWarnings; more > 0 {
		return append(lines[:maxWarnings], fmt.Sprintf("see rounds.csv for %d more", more))
	}
	return lines
}

// roundRanges formats round numbers as in "rounds 1–3, 7". It modifies its argument.
func roundRanges(rounds []int) string {
	slices.Sort(rounds)
	rounds = slices.Compact(rounds)
	if len(rounds) == 1 {
		return fmt.Sprint("round ", rounds[0])
	}
	text := fmt.Sprint("rounds ", rounds[0])
	for i := 1; i < len(rounds); i++ {
		if rounds[i] != rounds[i-1]+1 {
			text += fmt.Sprint(", ", rounds[i])
		} else if i+1 == len(rounds) || rounds[i+1] != rounds[i]+1 {
			text += fmt.Sprint("–", rounds[i])
		}
	}
	return text
}

// warnOfRuns adds the runs' warnings to the report. A warning that all setups share appears once.
func (r *Report) warnOfRuns() {
	lines, count := make([][]string, len(r.Setups)), map[string]int{}
	for i, s := range r.Setups {
		lines[i] = s.warnings()
		for _, line := range lines[i] {
			count[line]++
		}
	}
	for i, s := range r.Setups {
		for _, line := range lines[i] {
			if count[line] < max(len(r.Setups), 2) {
				r.warnings = append(r.warnings, s.Label+": "+line)
			} else if i == 0 {
				r.warnings = append(r.warnings, "all setups: "+line)
			}
		}
	}
}

// truncate shortens text to at most maxN characters, ending it with an ellipsis.
func truncate(text string, maxN int) string {
	if letters := []rune(text); len(letters) > maxN {
		return string(letters[:maxN-1]) + "…"
	}
	return text
}
