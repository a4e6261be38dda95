//go:build linux

package live_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// The recipes of docs/how-to/databases.md work with the real databases.
func TestDatabaseRecipes(t *testing.T) {
	tier.Guides.Require(t)
	for name, open := range map[string]func(*testing.T, *site) database{
		"PostgreSQL": startPostgres, "SQLite": openSQLite,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			db := open(t, s)
			views, commands := recipesFor(t, name)
			export, try, nightly := commands[0], commands[1], "cd shop\n"+commands[2]
			db.execute(shopTables(time.Now()) + views)

			db.expect(export+try, "")
			if open := read(t, s.path("open.csv")); strings.Count(open, "\n") != 1+10*ordersPerDay {
				t.Errorf("want a header and the orders of ten days:\n%s", open)
			}
			schema := read(t, s.path("shop", "schema.yaml"))
			if strings.Contains(schema, "name: took") || !strings.Contains(schema, "name: total") {
				t.Errorf("the inputs must include total, but not took:\n%s", schema)
			}
			up := spawn(t, "up", s.dir, s.env(), choir, "up", "shop")
			eventually(t, tier.Timeout, "choir up imports the orders", func() error {
				switch {
				case strings.Contains(up.log.String(), "until you press Ctrl-C"):
					return nil
				case !up.running():
					return errEnded
				}
				return os.ErrNotExist
			})
			up.stop(t)
			order := db.storedOrder("total")
			if order["items"] != 3.0 || order["total"] != 45.0 || order["returned_at"] != false {
				t.Errorf("the first import stores %v", order)
			}

			// The order of 40 days ago is returned in two parts, and the newest order arrives.
			db.execute(`INSERT INTO returns SELECT order_id, delivered_at FROM orders
				JOIN order_lines USING (order_id) WHERE customer_id = 'ann';
				INSERT INTO orders SELECT 'A-new', 'C001', max(ordered_at), NULL, 'web' FROM orders;
				INSERT INTO order_lines VALUES ('A-new', 1, 20);`)
			db.expect(nightly, fmt.Sprintf("1 row added, 1 replaced, %d unchanged", 45*ordersPerDay))
			if order := db.storedOrder("total"); order["returned_at"] != true {
				t.Errorf("the nightly import stores %v", order)
			}

			db.expect(`cd shop
				choir data schema --draft ../orders.csv --label took --owner customer_id > took.yaml
				choir data import --schema took.yaml --table took ../orders.csv`, "rows added")
			took, _ := db.storedOrder("took")["took"].(float64)
			if strings.Contains(read(t, s.path("shop", "took.yaml")), "duration: hours") {
				took /= 24
			}
			if want := annsDelivery.Hours() / 24; math.Abs(took-want) > 1e-3 {
				t.Errorf("the delivery took %v days, want %v", took, want)
			}
			db.expect("cd shop; choir data drop took --yes", "")

			// A day without rows succeeds, but a failed query does not.
			db.execute("DELETE FROM orders;")
			db.expect(nightly, ": 0 rows added")
			db.execute("DROP VIEW choir_orders;")
			out, code := db.shell(nightly)
			if code == 0 || !strings.Contains(out, "ends in the middle of a line") {
				t.Errorf("a failed query: exit %d\n%s", code, out)
			}
		})
	}
}

var databaseComment = regexp.MustCompile(`^(?:--|#) (PostgreSQL|SQLite)\n`)

// recipesFor returns the guide's SQL and its blocks of shell commands for one database.
func recipesFor(t *testing.T, name string) (sql string, commands []string) {
	page := read(t, "../docs/how-to/databases.md")
	for _, m := range fencedBlock.FindAllStringSubmatch(page, -1) {
		switch only := databaseComment.FindStringSubmatch(m[2]); {
		case only != nil && only[1] != name:
		case m[1] == "sql":
			sql += m[2]
		default:
			commands = append(commands, m[2])
		}
	}
	if len(commands) != 3 {
		t.Fatalf("want an export, a try and a nightly import, but the guide has %q", commands)
	}
	return sql, commands
}

const (
	ordersPerDay = 3
	annsDelivery = 26*time.Hour + 48*time.Minute + 40*time.Second
)

// shopTables returns SQL that creates the orders of 200 days. Orders of the last ten days are open.
// The customer ann has one order, which is 40 days old and has two lines.
func shopTables(now time.Time) string {
	var b strings.Builder
	b.WriteString(`BEGIN;
		CREATE TABLE orders (order_id text, customer_id text, ordered_at timestamp,
			delivered_at timestamp, channel text);
		CREATE TABLE order_lines (order_id text, quantity integer, price numeric);
		CREATE TABLE returns (order_id text, returned_at timestamp);`)
	const day = 24 * time.Hour
	at := func(age time.Duration) string {
		return "'" + now.UTC().Add(-age).Format(time.DateTime) + "'"
	}
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 200 * ordersPerDay {
		// No order is within hours of the edge of the nightly window.
		age := time.Duration(i)*day/ordersPerDay + 4*time.Hour
		id, delivered, lines := fmt.Sprintf("'A-%d'", 9000-i), "NULL", 1+r.IntN(3)
		if age > 10*day {
			delivered = at(age - time.Duration(60_000+r.IntN(400_000))*time.Second)
		}
		fmt.Fprintf(&b, "INSERT INTO orders VALUES (%s, 'C%03d', %s, %s, '%s');\n", id, r.IntN(150),
			at(age), delivered, []string{"web", "app", `"Corner" shop, north`}[r.IntN(3)])
		for range lines {
			fmt.Fprintf(&b, "INSERT INTO order_lines VALUES (%s, %d, %d.5);\n", id, 1+r.IntN(2),
				5+r.IntN(40))
		}
		if age > 15*day && r.IntN(6) < lines {
			fmt.Fprintf(&b, "INSERT INTO returns VALUES (%s, %s);\n", id,
				at(age-time.Duration(7+r.IntN(8))*day))
		}
	}
	fmt.Fprintf(&b, `INSERT INTO orders VALUES ('A-1000', 'ann', %s, %s, 'web');
		INSERT INTO order_lines VALUES ('A-1000', 2, 10), ('A-1000', 1, 25);
		COMMIT;`, at(40*day), at(40*day-annsDelivery))
	return b.String()
}

// database is a shop's database, and the shell of a user who can connect to it.
type database struct {
	t      *testing.T
	dir    string
	env    []string
	client []string // a command that executes the SQL on its standard input
}

func openSQLite(t *testing.T, s *site) database {
	return database{t, s.dir, s.env(), []string{"sqlite3", "-bail", "shop.db"}}
}

// startPostgres starts a server that listens only on a Unix socket in a private directory.
func startPostgres(t *testing.T, s *site) database {
	dir, err := os.MkdirTemp("/tmp", "choir-pg-") // short enough for a socket, and open to others
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	var as syscall.SysProcAttr
	if os.Getuid() == 0 { // PostgreSQL refuses to run as root
		nobody, err := user.Lookup("nobody")
		if err != nil {
			t.Fatal(err)
		}
		id, _ := strconv.Atoi(nobody.Uid)
		as.Credential = &syscall.Credential{Uid: uint32(id), Gid: uint32(id)}
		if err := os.Chown(dir, id, id); err != nil {
			t.Fatal(err)
		}
	}
	env := append(s.env(), "PGHOST="+dir, "PGUSER=shop", "PGDATABASE=postgres", "TZ=UTC")
	initdb := spawnAs(t, "initdb", dir, env, as, postgresProgram(t, "initdb"), "--no-sync",
		"--auth=trust", "--username=shop", "--encoding=UTF8", "data")
	if code := initdb.wait(t, tier.Timeout); code != 0 {
		t.Fatalf("initdb ended with exit code %d", code)
	}
	server := spawnAs(t, "postgres", dir, env, as, postgresProgram(t, "postgres"), "-D", "data",
		"-k", dir, "-c", "listen_addresses=", "-c", "fsync=off")
	t.Cleanup(func() { server.stop(t) }) // a killed server would leave shared memory behind
	db := database{t, s.dir, env, []string{"psql", "-Xq", "-v", "ON_ERROR_STOP=1"}}
	eventually(t, tier.Timeout, "PostgreSQL starts", func() error {
		if !server.running() {
			return errEnded
		}
		if out, code := db.shell("psql -Xc 'SELECT 1'"); code != 0 {
			return fmt.Errorf("psql: %s", out)
		}
		return nil
	})
	return db
}

// postgresProgram finds a server program. Debian installs these outside the PATH.
func postgresProgram(t *testing.T, name string) string {
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name); found != nil {
		return found[len(found)-1]
	}
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func (db database) execute(sql string) {
	db.t.Helper()
	if out, errs, code := run(db.dir, db.env, sql, db.client...); code != 0 {
		db.t.Fatalf("%s: exit %d\n%s%s", db.client[0], code, out, errs)
	}
}

// shell runs commands as cron does, in a POSIX shell without pipefail.
func (db database) shell(commands string) (output string, code int) {
	out, errs, code := run(db.dir, db.env, "", "sh", "-ec", commands)
	return out + errs, code
}

// expect runs commands that must succeed and print want.
func (db database) expect(commands, want string) {
	db.t.Helper()
	out, code := db.shell(commands)
	if code != 0 || !strings.Contains(out, want) {
		db.t.Fatalf("%s\nexit %d, want %q in:\n%s", commands, code, want, out)
	}
}

// storedOrder returns the node's values for ann's order, from the table that has the given column.
func (db database) storedOrder(column string) map[string]any {
	db.t.Helper()
	out, errs, _ := run(filepath.Join(db.dir, "shop"), db.env, "", choir, "data", "show",
		"--owner", "ann", "-o", "json")
	type table struct {
		Rows []struct{ Values map[string]any }
	}
	for _, table := range decode[struct{ Tables []table }](db.t, out).Tables {
		if len(table.Rows) == 1 && table.Rows[0].Values[column] != nil {
			return table.Rows[0].Values
		}
	}
	db.t.Fatalf("want one order with the column %s:\n%s%s", column, out, errs)
	return nil
}
