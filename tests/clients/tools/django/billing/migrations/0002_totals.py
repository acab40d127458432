from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = (("billing", "0001_invoices"),)
    operations = (
        migrations.AlterUniqueTogether("Invoice", set()),
        migrations.AlterField("Invoice", "number", models.CharField(max_length=20, unique=True)),
        migrations.RenameField("Invoice", "amount", "total"),
        migrations.AlterField(
            "Invoice", "total", models.DecimalField(max_digits=10, decimal_places=2, db_comment="with tax")
        ),
        migrations.RemoveField("Invoice", "note"),
    )
