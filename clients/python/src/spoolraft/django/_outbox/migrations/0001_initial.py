"""Creates the table of the outbox."""

from django.db import migrations, models


class Migration(migrations.Migration):
    initial = True

    operations = (
        migrations.CreateModel(
            name="UnsentTask",
            fields=[
                ("id", models.CharField(primary_key=True, max_length=32, serialize=False)),
                ("backend", models.CharField(max_length=255)),
                ("task", models.TextField()),
                ("payload", models.TextField()),
                ("databases", models.TextField()),
                ("created_at", models.FloatField()),
                ("due_at", models.FloatField(db_index=True)),
                ("error", models.TextField()),
            ],
            options={"db_table": "spoolraft_outbox", "default_permissions": ()},
        ),
    )
