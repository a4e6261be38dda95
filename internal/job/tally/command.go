package tally

import (
	"cmp"

	choirv1 "choir.example/proto/choir/v1"
)

// JobOf returns the job that a command's measurement is about, empty if such commands have none.
func JobOf(c *choirv1.Command) string {
	return cmp.Or(c.GetOpenRound().GetKey().GetJob(), c.GetCloseRound().GetKey().GetJob(),
		c.GetAbandonRound().GetKey().GetJob(), c.GetPublishRelease().GetJob(), c.GetEndJob().GetJob(),
		c.GetControlJob().GetJob())
}
