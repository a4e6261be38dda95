package tally

import (
	"cmp"

	choirv1 "choir.example/proto/choir/v1"
)

// JobOf returns the job that a command's measurement refers to. It returns "" for kinds of commands
// that carry no measurement.
func JobOf(c *choirv1.Command) string {
	return cmp.Or(c.GetOpenRound().GetKey().GetJob(), c.GetCloseRound().GetKey().GetJob(),
		c.GetAbandonRound().GetKey().GetJob(), c.GetPublishRelease().GetJob(), c.GetEndJob().GetJob(),
		c.GetControlJob().GetJob())
}
