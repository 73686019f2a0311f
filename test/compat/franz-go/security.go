package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// securityScenario runs the commands of ../security/clients.ts.
func securityScenario(world) facts {
	const topic = "franz-go"
	ctx := context.Background()
	var client *kgo.Client
	var values []string
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var err error
		switch command, argument, _ := strings.Cut(input.Text(), " "); command {
		case "probe":
			probe := securedClient(argument)
			err = probe.Ping(ctx)
			probe.Close()
		case "open":
			client, values = securedClient(argument, kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic)), nil
		case "echo":
			err = client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(argument)}).FirstErr()
			for err == nil && !slices.Contains(values, argument) {
				client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
			}
		case "close":
			client.Close()
		}
		if err != nil {
			fmt.Println("error", err)
		} else {
			fmt.Println("ok", strings.Join(values, ","))
		}
	}
	return nil
}

// securedClient creates a client from librdkafka's properties as JSON.
func securedClient(properties string, options ...kgo.Opt) *kgo.Client {
	var config map[string]string
	must(0, json.Unmarshal([]byte(properties), &config))
	if ca, ok := config["ssl.ca.pem"]; ok {
		secure := &tls.Config{RootCAs: x509.NewCertPool()}
		secure.RootCAs.AppendCertsFromPEM([]byte(ca))
		if cert, ok := config["ssl.certificate.pem"]; ok {
			secure.Certificates = []tls.Certificate{must(tls.X509KeyPair([]byte(cert), []byte(config["ssl.key.pem"])))}
		}
		options = append(options, kgo.DialTLSConfig(secure))
	}
	if mechanism := mechanismOf(config); mechanism != nil {
		options = append(options, kgo.SASL(mechanism))
	}
	return world{bootstrap: config["bootstrap.servers"]}.newClient(options...)
}

func mechanismOf(config map[string]string) sasl.Mechanism {
	user, password := config["sasl.username"], config["sasl.password"]
	switch config["sasl.mechanism"] {
	case "PLAIN":
		return plain.Auth{User: user, Pass: password}.AsMechanism()
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	case "OAUTHBEARER":
		return oauth.Oauth(func(context.Context) (oauth.Auth, error) { return fetchToken(config) })
	}
	return nil
}

func fetchToken(config map[string]string) (oauth.Auth, error) {
	response, err := http.PostForm(config["sasl.oauthbearer.token.endpoint.url"], url.Values{
		"grant_type":    {"client_credentials"},
		"client_id":     {config["sasl.oauthbearer.client.id"]},
		"client_secret": {config["sasl.oauthbearer.client.secret"]},
	})
	if err != nil {
		return oauth.Auth{}, err
	}
	defer response.Body.Close()
	var body struct {
		Token string `json:"access_token"`
	}
	err = json.NewDecoder(response.Body).Decode(&body)
	return oauth.Auth{Token: body.Token}, err
}
