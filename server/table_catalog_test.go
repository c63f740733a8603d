package server_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func createTables(t *testbed.Bed, s *server.Server, names ...string) {
	r := &ops.CreateTopicsRequest{}
	for i, name := range names {
		r.Topics = append(r.Topics, ops.CreateTopic{
			TopicID: store.TopicID{9, byte(i)}, TopicName: name, NumPartitions: 1, Config: map[string]string{"table.enable": "true"},
		})
	}
	_, err := s.Plane().CreateTopics(t.Context(), r)
	require.NoError(t, err)
}

// awaitCommits returns the tables once each has a commit. It gives up before a broker would take over another's table.
func awaitCommits(t *testbed.Bed, s *server.Server) (all []ops.TableInfo) {
	t.Eventually("a commit of each table", func() bool {
		listed, err := s.Plane().ListTables(t.Context(), &ops.ListTablesRequest{})
		if err != nil {
			return false
		}
		all = listed.Tables
		for _, table := range all {
			if table.Version == 0 {
				return false
			}
		}
		return true
	})
	return all
}

// catalogClient calls the catalog's own listener.
type catalogClient struct {
	*testbed.Bed
	origin string
}

func (c catalogClient) get(path, token string) (int, string) {
	return c.Request(http.MethodGet, c.origin+path, "", map[string]string{"Authorization": "Bearer " + token})
}

// grant returns the token, or else the status with the body.
func (c catalogClient) grant(form, authorization string) string {
	header := map[string]string{"Content-Type": "application/x-www-form-urlencoded"}
	if authorization != "" {
		header["Authorization"] = authorization
	}
	status, body := c.Request(http.MethodPost, c.origin+"/iceberg/v1/oauth/tokens", form, header)
	if status != http.StatusOK {
		return fmt.Sprint(status, " ", body)
	}
	var issued struct {
		Token string `json:"access_token"`
	}
	require.NoError(c, json.Unmarshal([]byte(body), &issued))
	return issued.Token
}

// pages returns the names on each page of a listing.
func (c catalogClient) pages(token, size string) (pages []string) {
	for next := ""; ; {
		status, body := c.get("/iceberg/v1/namespaces/kafka/tables?pageSize="+size+"&pageToken="+next, token)
		require.Equal(c, http.StatusOK, status, body)
		var page struct {
			Identifiers []struct{ Name string }
			Next        string `json:"next-page-token"`
		}
		require.NoError(c, json.Unmarshal([]byte(body), &page))
		pages = append(pages, fmt.Sprint(page.Identifiers))
		next = page.Next
		if next == "" {
			return pages
		}
	}
}

func TestTheListenerOfTheCatalog(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		config := t.NodeConfig()
		config.Tables.CatalogAddr = "127.0.0.1:0"
		s := t.StartReadyNode(config)
		createTables(t, s, "a", "b", "c", "d", "hidden")
		awaitCommits(t, s)
		address, _ := s.CatalogAddresses()
		c := catalogClient{t, "http://" + address.Advertised}
		const credentials = "grant_type=client_credentials&scope=catalog"
		require.Contains(t, c.grant("", ""), `"BadRequestException"`)
		require.Equal(t, []string{"[{a} {b} {c} {d} {hidden}]"}, c.pages(c.grant(credentials+"&client_secret=x", ""), ""), "without users")

		const user = "a+b%41" // also the password
		allow(t, s, user, access.Describe.Topic("a"), access.Describe.Topic("b"), access.Describe.Topic("c"), access.Describe.Topic("d"))
		_, err := s.Plane().PutUser(t.Context(), &ops.PutUserRequest{Name: "root", Role: ops.RoleAdmin})
		require.NoError(t, err)
		allow(t, s, "root")
		_, err = s.Plane().SetAccess(t.Context(), &ops.SetAccessRequest{On: true})
		require.NoError(t, err)
		stored, create := access.NewToken(user, time.Now().Add(time.Hour))
		_, err = s.Plane().CreateToken(t.Context(), create)
		require.NoError(t, err)

		escaped := url.QueryEscape(user)
		basic := func(text string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(text+":"+text)) }
		const exchange = "grant_type=urn:ietf:params:oauth:grant-type:token-exchange&subject_token="
		token := c.grant(credentials+"&client_id="+escaped+"&client_secret="+escaped, "Bearer expired")
		for _, issued := range []string{
			token, c.grant(credentials, basic(user)), c.grant(credentials, basic(escaped)),
			c.grant(credentials+"&client_secret="+stored, ""),
			c.grant(exchange+token, "Bearer "+token), c.grant(exchange+"expired", basic(user)),
		} {
			require.Equal(t, []string{"[{a} {b}]", "[{c} {d}]"}, c.pages(issued, "2"), issued)
		}
		for form, failure := range map[string]string{
			credentials + "&client_id=root&client_secret=guess": `401 {"error":"invalid_client"`,
			credentials:                         `401 {"error":"invalid_client"`,
			exchange + "unknown":                `400 {"error":"invalid_grant"`,
			exchange + token + "&actor_token=x": `400 {"error":"invalid_request"`,
			"grant_type=password":               `400 {"error":"unsupported_grant_type"`,
			"":                                  `"NotAuthorizedException"`,
		} {
			require.Contains(t, c.grant(form, ""), failure, form)
		}
		status, _ := c.get("/iceberg/v1/namespaces/kafka/tables?pageSize=many", token)
		require.Equal(t, http.StatusBadRequest, status)

		status, _ = t.Get(c.origin + "/readyz")
		require.Equal(t, http.StatusOK, status)

		main := catalogClient{t, testbed.URL(s)}
		require.Len(t, main.pages(token, "3"), 2)
		status, _ = main.get("/version", token)
		require.Equal(t, http.StatusUnauthorized, status, "the token is for the catalog alone")
		for _, path := range []string{"/", "/version", "/metrics", "/v1/list-topics", "/session", "/ui/api/viewer"} {
			status, body := t.Request(http.MethodPost, c.origin+path, "{}", map[string]string{"Authorization": basic("root")})
			require.Equal(t, http.StatusNotFound, status, path)
			require.Contains(t, body, "only the Iceberg catalog")
		}
	})
}

func TestTheListenerOfTheCatalogIsValidated(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		for complaint, change := range map[string]func(*server.Config){
			"passwords need TLS":                   func(c *server.Config) { c.Tables.CatalogAddr = "0.0.0.0:0" },
			"required with table.catalog.tls.addr": func(c *server.Config) { c.Tables.CatalogTLSAddr = "127.0.0.1:0" },
		} {
			c := t.NodeConfig()
			change(&c)
			require.ErrorContains(t, c.Validate(), complaint)
		}
	})
}

func TestNoTableWaitsForABrokerThatDoesNotConvert(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		converting := c
		converting.Kafka.NodeID = "converter"
		c.Tables.DisableConversion = true
		s := t.StartReadyNode(c)
		t.StartBroker(t.BrokerConfig(converting, s))
		createTables(t, s, strings.Split("abcdefghijkl", "")...) // the node comes first for about half of them
		for _, table := range awaitCommits(t, s) {
			require.Equal(t, "converter", table.Writer)
		}
	})
}

func TestATableSaysWhenNoBrokerConverts(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		converting := c
		converting.Kafka.NodeID = "converter"
		c.Tables.DisableConversion = true
		n := &tableNode{Bed: t, Server: t.StartReadyNode(c)}
		createTables(t, n.Server, "orders")
		n.await(func(t *ops.DescribeTableResponse) bool { return strings.HasPrefix(t.Problem, "no broker converts") })
		t.StartBroker(t.BrokerConfig(converting, n.Server))
		n.await(func(t *ops.DescribeTableResponse) bool { return t.Version > 0 && t.Problem == "" })
	})
}

func TestTheCatalogLeavesOutTheHistoryOnRequest(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		n.commit()
		n.commit("one", "two")
		load := func(query string) (loaded struct{ Metadata map[string]any }) {
			_, body := t.Get(testbed.URL(n.Server) + "/iceberg/v1/namespaces/kafka/tables/orders?snapshots=" + query)
			require.NoError(t, json.Unmarshal([]byte(body), &loaded))
			return loaded
		}
		want := load("all").Metadata
		snapshots := want["snapshots"].([]any)
		require.Greater(t, len(snapshots), 1)
		require.Greater(t, len(want["schemas"].([]any)), 1)
		want["snapshots"] = snapshots[len(snapshots)-1:]
		require.Equal(t, want, load("refs").Metadata, "time travel needs the log and the schemas")
	})
}

func TestTheWebUIWarnsOfTables(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		p := page{Bed: t, server: t.StartReadyNode(actionsConfig(t))}
		enabled := fields{"name": "Page.views", "partitions": 1, "config": fields{"table.enable": "true"}}
		p.do("create-topic", enabled, "Topic Page.views was created")
		deletion := fields{"name": "Page.views", "permanent": true}
		require.Contains(t, fmt.Sprint(p.preview("delete-topic", deletion).Warnings), "the table kafka.page_views stays")
		p.do("delete-topic", deletion, "Topic Page.views was deleted")
		require.Contains(t, fmt.Sprint(p.preview("create-topic", enabled).Warnings), "the deleted topic Page.views is renamed")
		p.do("create-topic", fields{"name": "Page.views", "partitions": 1}, "Topic Page.views was created")
		require.Contains(t, fmt.Sprint(p.preview("alter-topic", enabled).Warnings), "the deleted topic Page.views is renamed")
	})
}
