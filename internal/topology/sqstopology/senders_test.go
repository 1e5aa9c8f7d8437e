package sqstopology

import (
	"fmt"
	"strings"
	"testing"
)

func TestRemovedSenders(t *testing.T) {
	t.Parallel()
	const (
		queue    = "arn:aws:sqs:eu-west-1:111111111111:orders"
		billing  = "arn:aws:sns:eu-west-1:111111111111:billing"
		shipping = "arn:aws:sns:eu-west-1:111111111111:shipping"
		bucket   = "arn:aws:s3:::uploads"
		rule     = "arn:aws:events:eu-west-1:111111111111:rule/nightly"
		ownRole  = "arn:aws:iam::111111111111:role/app"
		farRole  = "arn:aws:iam::222222222222:role/app"

		everyone = `"*"`
		sns      = `{"Service":"sns.amazonaws.com"}`
		s3       = `{"Service":"s3.amazonaws.com"}`
	)
	aws := func(principal string) string { return `{"AWS":"` + principal + `"}` }
	when := func(operator, key string, values ...string) string {
		return fmt.Sprintf(`%q:{%q:["%s"]}`, operator, key, strings.Join(values, `","`))
	}
	from := func(sources ...string) string { return when("ArnEquals", "aws:SourceArn", sources...) }
	allow := func(principal string, conditions ...string) string {
		return `{"Effect":"Allow","Action":"sqs:SendMessage","Resource":"` + queue + `","Principal":` + principal +
			`,"Condition":{` + strings.Join(conditions, ",") + `}}`
	}
	deny := func(conditions ...string) string {
		return "," + strings.Replace(allow(everyone, conditions...), "Allow", "Deny", 1)
	}
	account := func(id string) string { return when("StringEquals", "aws:SourceAccount", id) }
	organizations := func(ids ...string) string { return when("StringEquals", "aws:PrincipalOrgID", ids...) }
	theirs := allow(sns, from(billing))
	ours := allow(sns, from(shipping))

	for name, c := range map[string]struct{ live, next, want string }{
		"another topic":         {theirs, ours, billing},
		"one of two topics":     {allow(sns, from(billing, shipping)), ours, billing},
		"both topics":           {theirs, allow(sns, from(billing, shipping)), ""},
		"any topic":             {theirs, allow(sns), ""},
		"no longer any topic":   {allow(sns), ours, "sns.amazonaws.com"},
		"a pattern":             {allow(everyone, from(rule)), allow(everyone, from("arn:aws:events:*")), ""},
		"the older spelling":    {allow(everyone, from(billing)), theirs, ""},
		"another service":       {theirs, allow(s3), billing},
		"another action":        {theirs, strings.Replace(theirs, "SendMessage", "ReceiveMessage", 1), billing},
		"every action":          {theirs, strings.Replace(theirs, "SendMessage", "*", 1), ""},
		"another queue":         {theirs, strings.Replace(theirs, ":orders", ":mail", 1), billing},
		"the topic's account":   {theirs, allow(sns, account("111111111111")), ""},
		"another account":       {theirs, allow(sns, account("222222222222")), billing},
		"a bucket's account":    {allow(s3, from(bucket)), allow(s3, from(bucket), account("111111111111")), ""},
		"another's bucket":      {allow(s3, from(bucket), account("222222222222")), ours, bucket},
		"only TLS":              {theirs, theirs + deny(when("Bool", "aws:SecureTransport", "false")), ""},
		"a denial of others":    {theirs, theirs + deny(when("ArnNotEquals", "aws:SourceArn", shipping)), billing},
		"denied already":        {theirs + deny(), ours, ""},
		"the queue's account":   {allow(aws("arn:aws:iam::111111111111:root")), ours, ""},
		"a role's account":      {allow(aws(farRole)), allow(aws("222222222222")), ""},
		"a role without IAM":    {allow(aws(ownRole)), allow(aws("111111111111")), ownRole},
		"more organizations":    {allow(everyone, organizations("a")), allow(everyone, organizations("a", "b")), ""},
		"fewer organizations":   {allow(everyone, organizations("a", "b")), allow(everyone, organizations("a")), "*"},
		"a condition is new":    {allow(aws(farRole)), allow(aws(farRole), organizations("a")), farRole},
		"no live policy":        {"", ours, ""},
		"the next one is empty": {theirs, "", billing},
	} {
		var got []string
		for _, f := range RemovedSenders(queue, `{"Statement":[`+c.live+`]}`, `{"Statement":[`+c.next+`]}`) {
			got = append(got, f.Key)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
