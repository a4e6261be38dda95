package traincmd

import (
	"choir.example/cmd/choir/internal/workflow/central"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// treesFlags holds the flags that configure --model trees, apart from --rate.
type treesFlags struct {
	Trees int `help:"With --model trees: number of trees. Default: stop early when the validation split no longer improves, at most 400." placeholder:"N" group:"Trees:"`
	Depth int `help:"With --model trees: depth of each tree, 1 to 8. Default: 6, or 3 for totals." placeholder:"N" group:"Trees:"`
	Bins  int `help:"With --model trees: candidate split thresholds per numeric column in each round, 2 to 255. Default: 32." placeholder:"N" group:"Trees:"`
}

// checkTrees rejects flags that do not apply to the chosen model. Neural network flags cannot be
// used with `--model trees`, and tree flags cannot be used without it.
func (c *Command) checkTrees() error {
	switch trees := c.Model == model.TreesName; {
	case !trees && c.treesFlags != treesFlags{}:
		return usererr.Usage("--trees, --depth and --bins apply only to --model trees", "")
	case trees && (c.Epochs != 10 || c.Batch != 32 || c.Optimiser+c.Inputs != "" || c.Decay != 0 ||
		c.Clip != 0 || c.scheduleFlags != scheduleFlags{Schedule: "constant"}):
		return usererr.Usage("--model trees cannot be combined with the flags for training a network",
			"configure trees with --trees, --depth, --bins and --rate")
	}
	return nil
}

func (c *Command) boosting() central.Boosting {
	b := central.Boosting{Trees: c.Trees, Depth: c.Depth, Bins: c.Bins}
	if c.Rate != nil {
		b.Rate = *c.Rate
	}
	return b
}
