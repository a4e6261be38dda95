package predictcmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// FeedbackCommand is `choir feedback`.
type FeedbackCommand struct {
	serverFlag
	cli.OutputFlag
	ID      string   `arg:"" help:"The prediction's id."`
	Outcome string   `arg:"" help:"What really happened: yes or no, the label, the number, or the item."`
	Values  []string `arg:"" optional:"" help:"KEY=VALUE for each input, if the node no longer remembers the prediction." placeholder:"KEY=VALUE"`
	Model   string   `help:"The model that made the prediction. Needed with inputs, if the node serves several." placeholder:"NAME" identifier:""`
	And     []string `help:"Further items of the same basket." placeholder:"ITEM"`
	Row     int      `help:"The row of a prediction for several rows, from 1." placeholder:"N"`
	Replace bool     `help:"Correct earlier feedback: this outcome or basket takes its place."`
}

// Help is the text of --help.
func (FeedbackCommand) Help() string {
	return `The outcome and the inputs become a labelled example on this node and take part in the next round.
Each predicted row gives one example, or one for each item of a basket. The node remembers the
last 100,000 predictions for 24 hours, and forgets them when it restarts. For a forgotten
prediction, give the inputs again.

Example: choir feedback 2c09d30a2378d684816958b10c68cc7a yes`
}

// ChooseNode takes the shop that the inputs name.
func (c *FeedbackCommand) ChooseNode(t *cli.Terminal) error {
	if c.URL != "" { // the address has chosen the node
		return c.ChooseNodeBy(t, c.Values)
	}
	return c.RequireNodeBy(t, c.Values)
}

// Run sends the outcome.
func (c *FeedbackCommand) Run(ctx context.Context, t *cli.Terminal) error {
	s, err := c.newClient()
	if err != nil {
		return err
	}
	names, err := c.models(ctx, t)
	if err != nil {
		return err
	}
	var taken node.FeedbackTaken
	for _, name := range names { // only the model that made the prediction remembers it
		if err = c.send(ctx, s, name, &taken); !errors.Is(err, node.ErrUnknownPrediction) {
			break
		}
	}
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, taken)
	}
	summary := fmt.Sprintf("%d examples kept", taken.Examples)
	if taken.Examples == 1 {
		summary = "1 example kept"
	}
	if c.Replace {
		summary += fmt.Sprintf(", %d corrected", taken.Corrected)
	}
	if taken.Expired > 0 {
		summary += fmt.Sprintf(", %d older than keep left out", taken.Expired)
	}
	if taken.Blocked > 0 {
		summary += fmt.Sprintf(", %d of erased customers blocked", taken.Blocked)
	}
	if taken.Grown != nil {
		summary += "; " + taken.Grown.String()
	}
	_, err = fmt.Fprintf(t.Out, "prediction %s of model %s: %s\n", taken.PredictionID, taken.Model,
		summary)
	return err
}

// send sends the outcome to a model.
func (c *FeedbackCommand) send(
	ctx context.Context, s *predictionClient, model string, taken any,
) error {
	path, body := "/v2/models/"+url.PathEscape(model), c.body()
	if len(c.Values) > 0 {
		inputs, err := s.inputs(ctx, path, c.Values)
		if err != nil {
			return err
		}
		body["inputs"] = inputs.columns
	}
	return s.call(ctx, http.MethodPost, path+"/feedback", body, taken)
}

// body returns the feedback without inputs. It has only the keys in use, because an older node
// refuses the others.
func (c *FeedbackCommand) body() map[string]any {
	body := map[string]any{"prediction_id": c.ID, "outcome": c.Outcome}
	if len(c.And) > 0 {
		body["outcome"] = [][]string{append([]string{c.Outcome}, c.And...)}
	}
	if c.Row != 0 {
		body["row"] = c.Row
	}
	if c.Replace {
		body["replace"] = true
	}
	return body
}

// models returns --model, or the node's models that may have made the prediction.
func (c *FeedbackCommand) models(ctx context.Context, t *cli.Terminal) (names []string, _ error) {
	if c.Model != "" {
		return []string{c.Model}, nil
	}
	file, err := c.ReadConfig()
	if err != nil {
		return nil, err
	}
	status, err := localnode.Status(ctx, t, file)
	switch {
	case err != nil:
		return nil, err
	case len(status.Models) == 0:
		return nil, usererr.WithHint(errors.New("the node serves no model"),
			"choir node status shows what the node does; give the model with --model")
	case len(status.Models) > 1 && len(c.Values) > 0:
		return nil, usererr.Usage("the node serves several models",
			"give the model that made the prediction with --model")
	}
	for _, m := range status.Models {
		names = append(names, m.Name)
	}
	return names, nil
}
