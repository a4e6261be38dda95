package personalize

import (
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/fedtest"
)

func TestTheEndOfTheHoursStopsATraining(t *testing.T) {
	tier.Long.Require(t)
	withShop(t, Config{}, func(s *shop) {
		s.add(400)
		time.Sleep(time.Until(time.Now().Truncate(day).Add(day + 2*time.Hour + 59*time.Minute)))
		synctest.Wait()
		s.Schedule.Hours = "2-3 UTC"

		// Training starts at 2:59, and other work delays it until 3:01.
		done := fedtest.Must(s.Evaluator.Claim(t.Context(), 1, func() {}))
		s.serve(acceptance.Basis{})
		s.want(time.Second, "being trained")
		time.Sleep(2 * time.Minute)
		done()

		const rests = "serving the federated model, because the personal model is not trained yet, " +
			"and training"
		s.want(time.Minute, rests)
		s.want(22*time.Hour+57*time.Minute, rests) // it is now 1:59
		if used, _ := s.Server.Model("toy"); used != s.release {
			t.Error("the release is not served")
		}
		s.want(time.Minute+2*checkInterval, "trained on 400 rows")
	})
}
