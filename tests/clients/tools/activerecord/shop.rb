# Migrates an empty database, and prints what ActiveRecord answers. libpq's variables name the server.
require "active_record"

ActiveRecord::Base.establish_connection(adapter: "postgresql", database: ENV["PGDATABASE"])
ActiveRecord::Migration.verbose = false

class Shop < ActiveRecord::Migration[6.1]
  def change
    enable_extension "plpgsql" unless reverting?
    create_table :customers, comment: "who pays" do |t|
      t.string :email, null: false, index: { unique: true }
      t.timestamps
    end
    create_table :orders do |t|
      t.references :customer, foreign_key: { on_delete: :cascade }
      t.decimal :amount, precision: 10, scale: 2, default: 0
      t.boolean :paid, default: false
      t.jsonb :tags
    end
    rename_column :orders, :amount, :total
    rename_table :orders, :sales
  end
end

class Customer < ActiveRecord::Base
  has_many :sales
end

class Sale < ActiveRecord::Base
  belongs_to :customer
end

migration = ActiveRecord::Migrator.new(:up, [Shop.new("Shop", 1)], ActiveRecord::SchemaMigration)
migration.migrate
%w[b a].each { |email| Customer.create!(email: email).sales.create!([{ total: 1.5, tags: { n: 1 } }, {}]) }
[-> { Customer.create!(email: "a") }, -> { Sale.create!(customer_id: 9) }].each do |wrong|
  wrong.call
rescue ActiveRecord::StatementInvalid => error
  p error.class
end
Sale.transaction { Sale.lock.find(2).update!(total: 4, paid: true) }
Sale.upsert_all([{ id: 3, total: 7 }, { id: 30, total: 1 }])
Sale.connection.reset_pk_sequence!("sales")
p Sale.create!.id, Sale.joins(:customer).group(:email).order(:email).sum(:total), Sale.order(:id).pluck(:id, :tags)
Customer.find_by(email: "b").delete
p Sale.count
ActiveRecord::SchemaDumper.dump(Sale.connection, schema = StringIO.new)
puts schema.string.lines.grep_v(/extension|^\s*$/)
Shop.migrate(:down)
p Sale.connection.tables.sort
