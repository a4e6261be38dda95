package audit

import (
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxSkippedBytes limits Confirmation.Skipped.
const maxSkippedBytes = 2048

func (c *Confirmation) checkSkipped() error {
	if c.Skipped != "" && (c.Gaps == "" || len(c.Skipped) > maxSkippedBytes ||
		!utf8.ValidString(c.Skipped) || strings.ContainsFunc(c.Skipped, unicode.IsControl)) {
		return errors.New("invalid list of skipped tables")
	}
	return nil
}

func (c *Confirmation) skippedSuffix() string {
	if c.Skipped == "" {
		return ""
	}
	return ":" + c.Skipped
}

// splitSkipped moves the result of skippedSuffix out of a newly decoded Gaps field.
func (c *Confirmation) splitSkipped() {
	if gaps, skipped, _ := strings.Cut(c.Gaps, ":"); skipped != "" {
		c.Gaps, c.Skipped = gaps, skipped
	}
}

// Skipped returns Confirmation.Skipped for each node that skipped tables, or nil if none did.
func (o OrderState) Skipped() (tables map[string]string) {
	for node, a := range o.Answers {
		if a.Skipped != "" {
			set(&tables, node, a.Skipped)
		}
	}
	return tables
}
