from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = (("auth", "0012_alter_user_first_name_max_length"),)
    operations = (
        migrations.CreateModel(
            "Invoice",
            [
                ("id", models.BigAutoField(primary_key=True)),
                ("user", models.ForeignKey("auth.User", models.CASCADE)),
                ("number", models.CharField(max_length=10)),
                ("amount", models.IntegerField(db_index=True)),
                ("note", models.TextField(null=True)),
            ],
            {"unique_together": {("user", "number")}},
        ),
    )
