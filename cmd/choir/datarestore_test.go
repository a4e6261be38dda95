package main

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// wantRestoreAlert checks a running node's restore alert. Without texts, there must be none.
func (m *removal) wantRestoreAlert(s *lifeShop, texts ...string) {
	got := ""
	for _, a := range m.status(s).Alerts {
		if a.Code == "restore" {
			got += a.Text + "; " + a.Fix
		}
	}
	if len(texts) == 0 && got != "" {
		m.failf(ruleWorks, "%s still has the alert: %s", s.name, got)
	}
	for _, text := range texts {
		m.wantText(got, text)
	}
}

// backUpBetweenErasures completes order 1 before the backup, and order 2 after it.
func (m *removal) backUpBetweenErasures(n1 *lifeShop) {
	m.capAt(3)
	m.on(n1, true, "", "data drop visits --yes")
	m.addCustomers(n1)
	m.completeOrder("anna", "--nodes n1")
	m.on(n1, true, "", "data backup ./rows")
	m.completeOrder("ben", "--nodes n1")
	m.on(n1, true, "", "data erase --owner cleo --yes")
}

func (m *removal) completeOrder(id, flags string) {
	order := m.order(id, flags)
	time.Sleep(16 * time.Minute)
	m.wantOutstanding(order, "")
}

const quickErasures = "erasures: {delay: 5m}"

func TestRestoreAlertsUntilErasuresAreRepeated(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, quickErasures, func(m *removal, n1 *lifeShop) {
		m.backUpBetweenErasures(n1)
		n1.stop()
		m.order("dan", "--nodes n1")
		n2 := m.machine("n2")
		m.on(n2, true, "lack erasure orders 2, 3\n", "data restore ./rows")
		m.wantOutstanding(1, "")
		m.on(n2, false, "you erased on n1 since 2040-01-01", "node status --check")
		m.wantText(m.choir("status -o json"), "reopened erasure orders 2, 3")
		m.wantText(m.choir("status -o json"), "choir privacy close n1")
		m.choir("cluster revoke n1 --yes")
		m.choir("privacy close n1 --reason lost --context ./olga")
		m.on(n2, true, "the alert stays", "node erasures --confirm-restore")
		m.completeOrder("ben", "--again 2")

		n3 := m.move(n2, "n3")
		m.finishMove("n2")
		time.Sleep(time.Minute)
		m.wantRestoreAlert(n3, "order 3;", "choir privacy erase --again 3")
		m.completeOrder("dan", "--again 3")
		time.Sleep(5 * time.Minute)
		m.wantRestoreAlert(n3)
		m.wantRestoreAlert(m.move(n3, "n4"))
		if text := m.choir("status -o json"); strings.Contains(text, "reopened") {
			m.failf(ruleWorks, "after all erasures: %s", text)
		}
	})
}

func TestRestoreWithoutCoordinators(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, quickErasures, func(m *removal, n1 *lifeShop) {
		m.backUpBetweenErasures(n1)
		n2 := m.machine("n2")
		m.fill(n2) // the backup's receipt for order 1 does not cover these rows
		m.stopCoordinator()
		m.on(n1, true, "", "data drop sales --yes")
		m.on(n1, true, "erasures of 2040-01-01 again, and left out 2 rows", "data restore ./rows")
		m.wantRestoreAlert(n1)
		m.on(n2, true, `"orders_check":"pending"`, "data restore ./rows -o json")
		m.on(n2, true, "have not been checked", "node erasures --confirm-restore")
		m.startCoordinator(nil)
		time.Sleep(3 * time.Minute)
		m.wantRestoreAlert(n2, "orders 1, 2;")
		m.on(n2, true, "", "data drop sales --yes")
		m.wantRestoreAlert(n2)
	})
}

func TestRestoreOfAnOlderSchemaAndItsReport(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, "", func(m *removal, n1 *lifeShop) {
		m.on(n1, true, "", "data backup ./rows")
		m.write("new.yaml", "{name: visits, unit: visit, label: y, noCustomers: true, columns: [\n"+
			"  {name: id, key: true}, {name: x, kind: numeric, max: 10}, {name: gift, kind: boolean},\n"+
			"  {name: y, kind: boolean, required: true}]}\n")
		n2, n3 := m.machine("n2"), m.machine("n3")
		m.on(n2, true, "", "data schema ./new.yaml")
		m.on(n2, true, "kept from the replaced table visits: new column gift", "data restore ./rows")
		m.on(n2, true, "gift", "data schema")
		m.wantRestoreAlert(n2, "lacks the setting noCustomers")
		m.on(n2, true, "is settled", "node erasures --confirm-restore")
		m.wantRestoreAlert(n2)

		m.choir("job submit %s", m.writeJobFile("{name: gifts, schema: new.yaml, rounds: 2,\n"+
			"  architecture: {name: mlp, hidden: [2]}, minimum_cohort: 2, publish: none, purpose: wrap}"))
		m.on(n3, true, "lacks what job gifts needs: new column gift", "data restore ./rows")
		m.on(n3, true, "choir data schema --accept", "node erasures --confirm-restore")
		m.on(n3, true, "", "data schema --accept --yes")
		m.wantRestoreAlert(n3)
		time.Sleep(3 * time.Minute)

		m.on(n3, false, "", "data import "+m.write("bad.csv", "id,x,y\n900,SECRET,true\n"))
		m.on(n3, false, "1 alert", "node status --check --report ./page.html")
		page, err := os.ReadFile(m.path("page.html"))
		m.must(err)
		for _, want := range []string{"<dd>wrap", "x, gift", ">rejected<", "visits.csv",
			"model updates"} {
			m.wantText(string(page), want)
		}
		info, err := os.Stat(m.path("page.html"))
		m.must(err)
		if strings.Contains(string(page), "SECRET") || runtime.GOOS != "windows" && info.Mode() != 0o600 {
			m.failf(ruleWorks, "the page quotes a row, or has the mode %v", info.Mode())
		}
	})
}

func TestRestoreInheritsTheOrdersOfLaterMachines(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, quickErasures, func(m *removal, n1 *lifeShop) {
		m.backUpBetweenErasures(n1)
		moved := m.move(n1, "z1")
		m.finishMove("n1")
		m.completeOrder("dan", "--nodes z1")
		moved.stop()
		m.on(m.machine("n2"), true, "lack erasure orders 2, 3\n", "data restore ./rows")
		m.wantOutstanding(3, "n2:inherited")
	})
}

func TestRestoreOfPrivateRowsAlertsUntilOrdersAreChecked(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, ownLimit+"\n"+quickErasures, func(m *removal, n1 *lifeShop) {
		m.train(2, "", shops(n1), n1)
		m.backUpBetweenErasures(n1)
		n1.stop()
		n2 := m.machine("n2")
		m.on(m.machine("n3"), false, "you erased on n1", "data restore ./rows --trust-log --from n9")
		m.on(n2, true, "cannot be checked yet", "data restore ./rows")
		m.on(n2, true, "takeover from n1 is not recorded", "data show --owner dan")
		m.on(n2, true, "the alert stays", "node erasures --confirm-restore")
		m.command("node succeed --trust-log --config ./n2.yaml") // refused while n1 is a member
		m.on(n2, true, "the alert stays", "node erasures --confirm-restore")
		m.wantRestoreAlert(n2, "revoke the old node")
		m.choir("cluster revoke n1 --yes")
		m.on(n2, true, "", "node succeed --trust-log")
		m.wantRestoreAlert(n2, "order 2;")
	})
}

func TestRestoreNamesSettingsThatTheOwnerHadTurnedOff(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, "", func(m *removal, n1 *lifeShop) {
		const schema = `{name: s, unit: sale, label: z, grow: true, logPredictions: %v, columns: [
  {name: id, key: true}, {name: c, kind: category, categories: [a, b], shareable: %[1]v}, %s
  {name: z, kind: boolean, required: true}]}`
		m.write("old.yaml", schema, true, "{name: age, kind: numeric, max: 99},")
		m.write("s.csv", "id,c,age,z\n1,a,3,true\n2,b,4,false\n")
		m.on(n1, true, "", "data import --schema ./old.yaml ./s.csv")
		m.on(n1, true, "", "data backup ./rows --table s")
		m.on(n1, true, "", "data drop s --yes")
		m.on(n1, true, "", "data schema "+m.write("new.yaml", schema, false, ""))
		m.on(n1, true, "column c is not shareable", "data restore ./rows")
		m.wantRestoreAlert(n1, "turns on logPredictions", "also stores the column age")
		if table, _ := n1.node.Tables().Find("s"); table.Schema().Columns[1].Shareable {
			m.failf(ruleWorks, "the restored column is shareable")
		}
	})
}

func TestRestoreAlertsFollowARepeatedOrder(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for _, outcome := range []string{"done", "partial"} {
		moveShop(t, "erasures: {delay: 15m}", func(m *removal, n1 *lifeShop) {
			m.capAt(3)
			if outcome == "done" {
				m.on(n1, true, "", "data drop visits --yes")
			}
			m.addCustomers(n1)
			m.on(n1, true, "", "data backup ./rows")
			m.order("anna", "--nodes n1")
			n2 := m.machine("n2")
			m.on(n2, true, "--again 1 ", "data restore ./rows")
			m.on(n2, true, "the alert stays", "node erasures --confirm-restore")
			m.order("anna", "--again 1 --nodes n2")
			time.Sleep(30 * time.Second)
			m.on(n2, true, "", "node erasures --cancel 2")
			time.Sleep(5 * time.Minute)
			m.wantRestoreAlert(n2, "--again 1 ")
			m.wantText(m.choir("status -o json"), "--again 1 ")

			m.order("anna", "--again 1 --nodes n2")
			m.acrossRestarts(n2, func() {
				for _, text := range []string{fmt.Sprint(m.status(n2).Alerts), m.choir("status -o json"),
					m.choir("privacy erasures")} {
					if !strings.Contains(text, "repeated as order 3") || strings.Contains(text, "--again") {
						m.failf(ruleWorks, "during the delay: %s", text)
					}
				}
			})
			m.wantText(m.choir("audit report -o json"), `"repeated_as":3`)
			time.Sleep(25 * time.Minute)
			m.acrossRestarts(n2, func() {
				m.wantRestoreAlert(n2)
				if text := m.choir("status -o json"); strings.Contains(text, "the rows of n1") {
					m.failf(ruleWorks, "after the outcome %s: %s", outcome, text)
				}
			})
			if outcome == "partial" {
				m.wantText(m.choir("privacy erasures"), "n2 (partial: a table has no owner column)")
			}
		})
	}
}

// acrossRestarts runs a check before and after a restart of a node and the coordinator.
func (m *removal) acrossRestarts(s *lifeShop, check func()) {
	time.Sleep(time.Minute)
	check()
	m.stopCoordinator()
	m.startCoordinator(nil)
	m.on(s, true, "", "node status")
	time.Sleep(time.Minute)
	check()
}

func TestRestoredAndMovedRowsKeepTheirReleases(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, "", func(m *removal, n1 *lifeShop) {
		m.addCustomers(n1)
		m.choir("job submit %s", m.writeJobFile("{name: z, schema: sales.yaml, rounds: 2,\n"+
			"  architecture: {name: mlp, hidden: [2]}, minimum_cohort: 1}"))
		time.Sleep(time.Minute)
		const want, show = "releases trained on these rows: z@1\n", "data show --owner anna"
		m.on(n1, true, want, show)
		m.on(n1, true, "", "data backup ./rows")
		n2 := m.machine("n2")
		m.on(n2, true, "", "data restore ./rows")
		m.on(n2, true, want, show)
		m.on(m.move(n2, "n3"), true, want, show)
	})
}
