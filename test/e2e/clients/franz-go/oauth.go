package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

// oauthOptions log in with the client credentials in a file of librdkafka's keys, if one is given.
func oauthOptions(files []string) []kgo.Opt {
	if len(files) == 0 {
		return nil
	}
	text, err := os.ReadFile(files[0])
	must(err)
	keys := map[string]string{}
	for _, line := range strings.Fields(string(text)) {
		key, value, _ := strings.Cut(strings.TrimPrefix(line, "sasl.oauthbearer."), "=")
		keys[key] = value
	}
	form := url.Values{"grant_type": {"client_credentials"}, "client_id": {keys["client.id"]}, "client_secret": {keys["client.secret"]}}
	return []kgo.Opt{kgo.SASL(oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		token, err := fetchToken(keys["token.endpoint.url"], form)
		return oauth.Auth{Token: token, Extensions: map[string]string{"traceId": "1"}}, err
	}))}
}

func fetchToken(endpoint string, form url.Values) (string, error) {
	response, err := http.PostForm(endpoint, form)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("the provider returned %s", response.Status)
	}
	var grant struct {
		Token string `json:"access_token"`
	}
	err = json.NewDecoder(response.Body).Decode(&grant)
	return grant.Token, err
}
