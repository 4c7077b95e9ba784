"""The plugins that read quotas."""
