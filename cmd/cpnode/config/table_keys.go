package config

var tableKeys = []Key{
	{"table.store.url", false, func(c *Config) value { return text(&c.Tables.StoreURL, "URL") },
		"Location of the files of Iceberg tables, in the format of object.store.url; empty uses the prefix cpnode-archive/tables " +
			"in the object store. A location on the same service uses the object store's endpoint and credentials. Use the same " +
			"value on all nodes and brokers."},
	{"table.schema.registry.client.file", false, func(c *Config) value { return path(&c.Tables.RegistryClientFile) },
		"A client.properties file with schema.registry.url and credentials, for tables whose schemas are in an " +
			"external schema registry. Use the same value on all brokers."},
	{"table.conversion.enable", false, func(c *Config) value { return negated(&c.Tables.DisableConversion) },
		"Whether this process's broker writes and maintains tables. The other brokers immediately take " +
			"over the work of a broker that has this key disabled. At least one broker must have it enabled."},
	{"table.glue.database", false, func(c *Config) value { return text(&c.Tables.Glue.Database, "NAME") },
		"An existing database in the AWS Glue Data Catalog, to which the leader publishes all tables; empty " +
			"disables publishing. Use the same table.glue.* keys on all nodes."},
	{"table.glue.region", false, func(c *Config) value { return text(&c.Tables.Glue.Region, "REGION") },
		"Region of the Glue database; empty uses AWS_REGION or the AWS profile's region, or else the object store's region."},
	{"table.glue.account.id", false, func(c *Config) value { return text(&c.Tables.Glue.AccountID, "ID") },
		"The AWS account that owns the Glue catalog; empty uses the account of the credentials."},
	{"table.glue.role.arn", false, func(c *Config) value { return text(&c.Tables.Glue.RoleARN, "ARN") },
		"An IAM role to assume for Glue; empty uses the default AWS credential chain directly."},
	{"table.glue.endpoint", false, func(c *Config) value { return text(&c.Tables.Glue.Endpoint, "URL") },
		"Endpoint to use instead of Glue's regional endpoint, such as a VPC endpoint."},
	{"table.catalog.addr", false, func(c *Config) value { return address(&c.Tables.CatalogAddr, true) },
		"Address of a node's HTTP listener that serves only the Iceberg catalog; empty disables " +
			"it. http.insecure also applies to this listener."},
	{"table.catalog.tls.addr", false, func(c *Config) value { return address(&c.Tables.CatalogTLSAddr, true) },
		"Address of a node's HTTPS listener that serves only the Iceberg catalog; empty disables it."},
}
