package traincmd

import (
	"choir.example/internal/usererr"
	"choir.example/internal/workflow/central"
	"choir.example/model"
)

// treesFlags are the keys of the architecture trees, beside --rate.
type treesFlags struct {
	Trees int `help:"For trees: their number. Default: as many as improve the validation part, at most 400." placeholder:"N"`
	Depth int `help:"For trees: levels of a tree, 1 to 8. Default: 6." placeholder:"N"`
	Bins  int `help:"For trees: thresholds of a number that a round compares, 2 to 255. Default: 32." placeholder:"N"`
}

// checkTrees refuses the flags of networks for trees, and those of trees for networks.
func (c *Command) checkTrees() error {
	switch trees := c.Model == model.TreesName; {
	case !trees && c.treesFlags != treesFlags{}:
		return usererr.Usage("--trees, --depth and --bins are for --model trees", "")
	case trees && (c.Epochs != 10 || c.Batch != 32 || c.Optimiser+c.Inputs != "" || c.Decay != 0 ||
		c.Clip != 0 || c.scheduleFlags != scheduleFlags{Schedule: "constant"}):
		return usererr.Usage("--model trees takes none of the flags for a network's training",
			"trees have --trees, --depth, --bins and --rate")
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
