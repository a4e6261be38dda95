package tally

import (
	"cmp"

	choirv1 "choir.example/proto/choir/v1"
)

// JobOf returns the name of the job whose time and traffic are measured in a command of the
// replicated log. It returns "" for kinds of commands that carry no such measurement.
func JobOf(c *choirv1.Command) string {
	return cmp.Or(c.GetOpenRound().GetKey().GetJob(), c.GetCloseRound().GetKey().GetJob(),
		c.GetAbandonRound().GetKey().GetJob(), c.GetPublishRelease().GetJob(), c.GetEndJob().GetJob(),
		c.GetControlJob().GetJob())
}
